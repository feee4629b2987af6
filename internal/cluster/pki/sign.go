package pki

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// NewRequest returns a certificate signing request (PKCS #10, PEM) with an empty subject. It carries only the public
// key and proves possession of the private key.
func NewRequest(key []byte) ([]byte, error) { return newRequest(key, pkix.Name{}) }

// NewUserRequest returns a certificate signing request for a Kubernetes user and groups. It is for signers that take
// the subject from the request, as the Kubernetes certificates API does.
func NewUserRequest(key []byte, user string, groups []string) ([]byte, error) {
	return newRequest(key, pkix.Name{CommonName: user, Organization: groups})
}

// NewKeyAndRequest returns a new private key, and the result of NewRequest for it.
func NewKeyAndRequest(a Algorithm) (key, request []byte, err error) {
	if key, err = NewKey(a); err == nil {
		request, err = NewRequest(key)
	}
	return key, request, err
}

func newRequest(key []byte, subject pkix.Name) ([]byte, error) {
	k, err := parseKey(key)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: subject}, k)
	if err != nil {
		return nil, fmt.Errorf("creating a certificate signing request: %w", err)
	}
	return encode(requestBlock, der), nil
}

// Sign issues a certificate for a PEM certificate signing request. All of the certificate's content comes from r. Only
// the public key is taken from the request, after its signature has been verified.
func Sign(issuer KeyPair, r Request, csrPEM []byte, now time.Time) ([]byte, error) {
	ca, key, err := issuer.parse()
	if err != nil {
		return nil, fmt.Errorf("signing the certificate for %s: %w", r.CommonName, err)
	}

	switch {
	case r.CommonName == "":
		return nil, errors.New("a certificate needs a common name")
	case !r.Server && !r.Client:
		return nil, fmt.Errorf("the certificate for %s needs server or client usage", r.CommonName)
	case r.Validity <= 0:
		return nil, fmt.Errorf("the certificate for %s needs a positive validity period", r.CommonName)
	case now.After(ca.NotAfter):
		return nil, fmt.Errorf("cannot sign the certificate for %s: CA %s expired on %s", r.CommonName,
			ca.Subject.CommonName, day(ca.NotAfter))
	}

	block, _ := pem.Decode(csrPEM)
	if block == nil || block.Type != requestBlock {
		return nil, fmt.Errorf("the signing request for %s is not a PEM certificate request", r.CommonName)
	}
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("cannot parse the signing request for %s: %w", r.CommonName, err)
	}

	if err := csr.CheckSignature(); err != nil {
		return nil, fmt.Errorf("the signing request for %s has an invalid signature: %w", r.CommonName,
			err)
	}
	if got := algorithmOf(csr.PublicKey); got != r.Algorithm {
		return nil, fmt.Errorf("the key for certificate %s uses %s, expected %s", r.CommonName, orUnknown(got),
			r.Algorithm)
	}

	template := &x509.Certificate{
		SerialNumber:          serial(),
		Subject:               pkix.Name{CommonName: r.CommonName, Organization: r.Organizations},
		DNSNames:              r.dnsNames(),
		IPAddresses:           addresses(r.addresses()),
		NotBefore:             now.Add(-backdate).UTC(),
		NotAfter:              now.Add(r.Validity).UTC(),
		KeyUsage:              leafUsage,
		ExtKeyUsage:           r.usages(),
		BasicConstraintsValid: true,
	}
	if template.NotAfter.After(ca.NotAfter) {
		template.NotAfter = ca.NotAfter
	}

	der, err := x509.CreateCertificate(rand.Reader, template, ca, csr.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("signing the certificate for %s: %w", r.CommonName, err)
	}
	return append(encode(certificateBlock, der), issuer.Chain...), nil
}

func orUnknown(a Algorithm) string {
	if a == "" {
		return "an unsupported algorithm"
	}
	return string(a)
}

// dnsNames returns the DNS names sorted and without duplicates, as kubeadm does.
func (r Request) dnsNames() []string {
	return slices.Compact(slices.Sorted(slices.Values(r.DNSNames)))
}

// addresses returns the IP addresses in their original order, without duplicates.
func (r Request) addresses() []netip.Addr {
	var list []netip.Addr
	for _, a := range r.Addresses {
		list = lists.AppendNew(list, a.Unmap().WithZone(""))
	}
	return list
}

func addresses(list []netip.Addr) []net.IP {
	return lists.Map(list, func(a netip.Addr) net.IP { return a.AsSlice() })
}

func (r Request) usages() []x509.ExtKeyUsage {
	var list []x509.ExtKeyUsage
	if r.Server {
		list = append(list, x509.ExtKeyUsageServerAuth)
	}
	if r.Client {
		list = append(list, x509.ExtKeyUsageClientAuth)
	}
	return list
}
