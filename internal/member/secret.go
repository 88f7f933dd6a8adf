package member

import "regexp"

var (
	// privateKey matches PEM text, the same text in base64, and a key's first line without its label.
	privateKey = regexp.MustCompile(`-----BEGIN|LS0tLS1CRUdJT|(^|[= ])M[A-Za-z0-9+/]{63}`)

	// password matches an @ after a scheme or after "user:", even in an invalid URL. It does not match
	// the paths /home/me@example.com and C:\me@example.com.
	password = regexp.MustCompile(`(?s)^(//)?[^/\\]*(\w\w:|:[^/\\]|://).*@`)
)

// CheckNoSecret returns an error if a text seems to contain a private key or a password. Call it before any
// error can quote the text, because errors end up in logs.
func CheckNoSecret(text string) error {
	switch {
	case privateKey.MatchString(text):
		return ErrInvalid.Errorf("it contains a key or a certificate: give --peer-ca, --peer-cert and --peer-key the name of a file, not its content")
	case password.MatchString(text):
		return ErrInvalid.Errorf("it contains a user name or a password: write a peer URL as http://HOST:PORT")
	}
	return nil
}
