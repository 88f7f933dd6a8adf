package cli

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"strings"
	"testing"
)

func TestErrorsDoNotRepeatSecrets(t *testing.T) {
	der, err := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))) // the shortest kind of key
	if err != nil {
		t.Fatal(err)
	}
	file := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	body, encoded := base64.StdEncoding.EncodeToString(der), base64.StdEncoding.EncodeToString([]byte(file))
	for name, tt := range map[string]struct{ value, secret, says string }{
		"a key":                      {file, body, "name of a file"},
		"a key after other text":     {"Bag Attributes\n" + file, body, "name of a file"},
		"a key without its label":    {body, body, "name of a file"},
		"a key file in base64":       {encoded, encoded, "name of a file"},
		"a password":                 {"http://me:sesame@a:1", "sesame", "password"},
		"a password in a list":       {"1=http://a:1,2=http://me:sesame@b:1", "sesame", "password"},
		"a password with a comma":    {"http://me:sesame,x@a:1", "sesame", "password"},
		"a password with a slash":    {"http://me:sesame/x@a:1", "sesame", "password"},
		"a password without a URL":   {"u:sesame@a:1", "sesame", "password"},
		"a token as the user's name": {"https://sesame@a:1", "sesame", "password"},
	} {
		lines := [][]string{{tt.value}, {"--", tt.value}, {"--join=" + tt.value}, {"--mistyped", tt.value}}
		for _, flag := range flagsWithValues(t) {
			lines = append(lines, []string{flag, tt.value}, []string{flag + "=" + tt.value}, []string{flag + " " + tt.value},
				append([]string{flag}, strings.Fields(tt.value)...))
		}
		for _, args := range lines {
			if text := checkUsageError(t, tt.says, args...); strings.Contains(text, tt.secret) {
				t.Errorf("%s: the error repeats it: %s", name, text)
			}
		}
	}
	checkUsageError(t, "argument 3 ", "--join", "--peer-key", file)
}
