package ssh

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
)

// trust is what known hosts say of one host. It decides whether a key is that host's.
type trust struct {
	route    *route
	keys     []knownKey
	portless []knownKey // of a host on another port than 22: they can vouch for a key, but not make it a changed one
}

// unknownKeyError is what a handshake ends with when the host is not known.
type unknownKeyError struct {
	key  ssh.PublicKey // as the host showed it
	note string        // on a certificate that does not count
}

func (unknownKeyError) Error() string { return "the host is not known" }

func sameKey(a, b ssh.PublicKey) bool { return bytes.Equal(a.Marshal(), b.Marshal()) }

// certificateOf is the certificate that a key is, or nil. Keys of an agent do not say so by their Go type.
func certificateOf(key ssh.PublicKey) *ssh.Certificate {
	parsed, _ := ssh.ParsePublicKey(key.Marshal())
	cert, _ := parsed.(*ssh.Certificate)
	return cert
}

// plainKey is a key without its certificate.
func plainKey(key ssh.PublicKey) ssh.PublicKey {
	if cert := certificateOf(key); cert != nil {
		return cert.Key
	}
	return key
}

// revokes says whether a revoked key is the one that a host shows, or its CA.
func revokes(revoked, shown ssh.PublicKey) bool {
	cert := certificateOf(shown)
	return sameKey(plainKey(revoked), plainKey(shown)) || cert != nil && sameKey(revoked, cert.SignatureKey)
}

func marked(keys []knownKey, marker string) []knownKey {
	return slices.DeleteFunc(slices.Clone(keys), func(k knownKey) bool { return k.marker != marker })
}

// algorithms are those that the host may show itself by, the preferred one first and none with SHA-1, and whether it is
// known by a key. Then it may only use that kind: another would look like a change.
func (t trust) algorithms() (list []string, known bool) {
	all, plain := slices.Concat(t.keys, t.portless), marked(t.keys, "")
	if known = len(plain) > 0; !known {
		plain = marked(t.portless, "")
	}
	var others []string
	for _, a := range []string{ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521,
		ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256} {
		if slices.ContainsFunc(plain, func(k knownKey) bool {
			return k.key.Type() == a || k.key.Type() == ssh.KeyAlgoRSA && strings.HasPrefix(a, "rsa-")
		}) {
			list = append(list, a)
		} else {
			others = append(others, a)
		}
	}
	if !known || len(list) == 0 {
		list, others = append(list, others...), nil
	}
	var certified []string
	switch {
	case len(marked(all, markCA)) > 0:
		certified = slices.Concat(list, others)
	case len(marked(all, markRevoked))+len(t.route.revoked) > 0: // its CA may be
		certified = slices.Clone(list)
	}
	for i := range certified {
		certified[i] += "-cert-v01@openssh.com"
	}
	return append(certified, list...), known
}

// check returns nil, an unknownKeyError or an *Error. A certificate that does not count leaves the key in it.
func (t trust) check(shown ssh.PublicKey) error {
	all := slices.Concat(t.keys, t.portless)
	for _, k := range marked(all, markRevoked) {
		if revokes(k.key, shown) {
			return keyRevoked(t.route, k.place)
		}
	}
	note := ""
	if cert := certificateOf(shown); cert != nil {
		err := checkHostCertificate(cert, t.route.principal, marked(all, markCA))
		if err == nil {
			return nil
		}
		note = " (its certificate does not count: " + strings.TrimPrefix(err.Error(), "ssh: ") + ")"
	}
	is := func(k knownKey) bool { return sameKey(k.key, plainKey(shown)) }
	plain := marked(t.keys, "")
	switch {
	case slices.ContainsFunc(plain, is), len(plain) == 0 && slices.ContainsFunc(marked(t.portless, ""), is):
		return nil
	case len(plain) == 0:
		return unknownKeyError{shown, note}
	}
	var places []string
	for _, k := range plain {
		places = append(places, fmt.Sprintf("%s (%s)", k.place, ssh.FingerprintSHA256(k.key)))
	}
	return keyChanged(t.route,
		fmt.Errorf("it answers with another key than the one in %s%s", strings.Join(places, ", "), note))
}

func checkHostCertificate(cert *ssh.Certificate, principal string, cas []knownKey) error {
	switch {
	case !slices.ContainsFunc(cas, func(k knownKey) bool { return sameKey(k.key, cert.SignatureKey) }):
		return errors.New("no @cert-authority line for this host has its CA")
	case cert.CertType != ssh.HostCert:
		return errors.New("it is not a host certificate")
	case cert.Signature.Format == ssh.KeyAlgoRSA || cert.Signature.Format == "ssh-dss":
		return errors.New("it is signed with SHA-1")
	}
	return new(ssh.CertChecker).CheckCert(principal, cert)
}

func keyRevoked(r *route, place string) *Error {
	return r.fails(HostKeyChanged, fmt.Errorf("its key is marked as revoked in %s", place),
		"Give the host a new key, or a new certificate if its CA is revoked")
}

func keyChanged(r *route, err error) *Error {
	return r.fails(HostKeyChanged, fmt.Errorf("%w: it was reinstalled, or somebody else answers", err),
		"If it was reinstalled, remove the old key (ssh-keygen -R '"+r.knownAs+"') and try again")
}
