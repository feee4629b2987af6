package pki

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// companyCA returns an intermediate CA, whose certificate file also contains the root, and the root CA that signed it.
func companyCA(t *testing.T, change func(*x509.Certificate)) (own, root KeyPair) {
	t.Helper()
	root, errRoot := NewCA("root", ECDSAP256, time.Hour, time.Now())
	own, errOwn := NewCA("own", ECDSAP256, time.Hour, time.Now())
	parent, key, errParent := root.parse()
	c, _, err := own.parse()
	if err := errors.Join(errRoot, errOwn, errParent, err); err != nil {
		t.Fatal(err)
	}

	c.MaxPathLen = 0
	c.MaxPathLenZero = true
	change(c)
	der, err := x509.CreateCertificate(rand.Reader, c, parent, c.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	own.Certificate = append(encode(certificateBlock, der), root.Certificate...)
	return own, root
}

func TestCheckOwnCA(t *testing.T) {
	good, root := companyCA(t, func(*x509.Certificate) {})
	named, _ := companyCA(t, func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"example.com"} })
	servers, _ := companyCA(t, func(c *x509.Certificate) {
		c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	})
	leaf, _ := companyCA(t, func(c *x509.Certificate) { c.KeyUsage = leafUsage })
	windows := bytes.ReplaceAll(good.Certificate, []byte("\n"), []byte("\r\n"))
	for says, pair := range map[string]KeyPair{
		"<nil>":            {Certificate: windows, Key: good.Key},
		"name constraints": named, "both server and client": servers, "not a CA certificate": leaf,
		"does not match":  {Certificate: good.Certificate, Key: root.Key},
		"must start with": {Certificate: slices.Concat(root.Certificate, good.Certificate)},
		"passphrase":      {Certificate: good.Certificate, Key: encode("ENCRYPTED PRIVATE KEY", []byte("x"))},
	} {
		if got := fmt.Sprint(CheckOwnCA(pair.Certificate, pair.Key)); !strings.Contains(got, says) {
			t.Errorf("got %q; want %q", got, says)
		}
	}
}

func TestAdoptTrustsNoRoot(t *testing.T) {
	own, root := companyCA(t, func(*x509.Certificate) {})
	adopted, err := Adopt(own)
	if err != nil || len(Digests(adopted.Certificate)) != 1 ||
		!SignedByFirst(adopted.Certificate, adopted.Certificate) ||
		KeyID(adopted.Certificate) != KeyID(own.Certificate) ||
		!slices.Equal(Digests(adopted.Chain), Digests(own.Certificate)[:1]) {
		t.Fatalf("%v: the trust anchor is\n%s and the chain is\n%s", err, adopted.Certificate, adopted.Chain)
	}

	for name, c := range map[string]struct {
		by      KeyPair
		in      time.Duration
		bridges bool
	}{"adopted": {adopted, 0, true}, "may not sign CAs": {own, 0, false}, "expired": {adopted, 2 * time.Hour, false}} {
		cross, err := CrossSign(c.by, root.Certificate, time.Now().Add(c.in))
		if err != nil || (cross != nil) != c.bridges {
			t.Errorf("%s: CrossSign() = %q, %v; want a certificate: %t", name, cross, err, c.bridges)
		}
	}
}
