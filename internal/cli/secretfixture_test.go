package cli

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	_ "embed"
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"testing"
	"text/template"
	"time"
)

//go:embed testdata/secrets/cluster.yaml.tmpl
var secretTemplate string

// passwordSource is one of the ways in which a cluster file refers to a password.
type passwordSource string

const (
	fromFile    passwordSource = "file"
	fromEnv     passwordSource = "env"
	fromCommand passwordSource = "command"
)

// secretFixture writes a cluster file full of secrets, and the files that it refers to, into the current directory.
type secretFixture struct {
	t      *testing.T
	source passwordSource
	files  int // the number of files so far

	clusterFile string
	// markers lists all secrets.
	markers []string
	// known lists the secrets that must be hidden even where nothing marks them as such.
	known []string
}

func writeSecretFixture(t *testing.T, source passwordSource) *secretFixture {
	f := &secretFixture{t: t, source: source}
	functions := template.FuncMap{"marker": f.marker, "flag": f.knownMarker, "file": f.file, "keyPair": f.keyPair,
		"keyFields": f.keyFields, "credentials": f.credentials, "token": f.token, "secretURL": f.secretURL}
	var text strings.Builder
	parsed := template.Must(template.New("").Funcs(functions).Parse(secretTemplate))
	if err := parsed.Execute(&text, source); err != nil {
		t.Fatal(err)
	}

	f.clusterFile = text.String()
	f.write(clusterFile, f.clusterFile)
	if err := os.Mkdir("chart", 0o700); err != nil {
		t.Fatal(err)
	}
	f.write("chart/Chart.yaml", "{apiVersion: v2, name: database, version: 1.0.0}\n")
	return f
}

// marker returns a new secret. It does not look random, so only its place can tell that it is one.
func (f *secretFixture) marker() string {
	marker := fmt.Sprintf("marker-%03d", len(f.markers))
	f.markers = append(f.markers, marker)
	return marker
}

func (f *secretFixture) knownMarker() string {
	marker := f.marker()
	f.known = append(f.known, marker)
	return marker
}

func (f *secretFixture) write(name, content string) {
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// file writes a new file, and returns its name.
func (f *secretFixture) file(content string) string {
	f.files++
	name := fmt.Sprintf("file%d.yaml", f.files)
	f.write(name, content)
	return name
}

// reference returns the value of a field that refers to a password.
func (f *secretFixture) reference(password string) string {
	switch f.source {
	case fromFile:
		return f.file(password + "\n")
	case fromEnv:
		name := fmt.Sprint("SECRET_", len(f.markers))
		f.t.Setenv(name, password)
		return name
	}
	return "[echo, " + password + "]"
}

func (f *secretFixture) credentials() string {
	field := map[passwordSource]string{fromFile: "passwordFile", fromEnv: "passwordEnv",
		fromCommand: "passwordCommand"}[f.source]
	return fmt.Sprintf("{username: user%d, %s: %s}", len(f.markers), field, f.reference(f.knownMarker()))
}

func (f *secretFixture) token() string {
	return fmt.Sprintf("{%s: %s}", f.source, f.reference(f.knownMarker()))
}

// secretURL returns the source of a URL whose path is the secret.
func (f *secretFixture) secretURL() string {
	url := "https://127.0.0.1:1/" + f.marker()
	f.known = append(f.known, url)
	return fmt.Sprintf("{%s: %s}", f.source, f.reference(url))
}

func (f *secretFixture) keyFields() string {
	return fmt.Sprintf("{certificate: %[1]s.crt, key: %[1]s.key}", f.keyPair())
}

// keyPair writes a CA to NAME.crt and NAME.key, and returns NAME.
func (f *secretFixture) keyPair() string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		f.t.Fatal(err)
	}
	keyBytes, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		f.t.Fatal(err)
	}

	name := fmt.Sprint("pair", len(f.markers))
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage:  x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(10, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, ca, ca, key.Public(), key)
	if err != nil {
		f.t.Fatal(err)
	}

	keyText := string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyBytes}))
	f.write(name+".key", keyText)
	f.write(name+".crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})))
	f.markers = append(f.markers, strings.Split(keyText, "\n")[1])
	return name
}
