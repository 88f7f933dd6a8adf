// Certificates of a node whose own URL is still http.

package rafthttp

import "testing"

// The warning about a wrong host must come before the peers depend on the certificate.
func TestCertificateIsCheckedBeforeHTTPS(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	_, client := load(t, ca, ca, elsewhere)
	h := newHost(t, 1)
	h.Stop() // newHost created one without TLS
	h.Transport = New(h.config("http", client))
	eventually(t, "a warning", func() bool { return h.log.count("valid for 127.0.0.2, not 127.0.0.1") == 1 })
}
