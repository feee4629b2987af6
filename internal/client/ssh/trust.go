package ssh

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
)

// trust holds the known hosts entries for one host, and verifies host keys against them.
type trust struct {
	route *route
	keys  []knownKey
	// entries without the host's non-default port; they can confirm a key but never make it count as changed
	portless []knownKey
}

// unknownKeyError aborts a handshake with an unknown host.
type unknownKeyError struct {
	key  ssh.PublicKey // as presented by the host
	note string        // why the host's certificate was not accepted
}

func (unknownKeyError) Error() string { return "unknown host key" }

func sameKey(a, b ssh.PublicKey) bool { return bytes.Equal(a.Marshal(), b.Marshal()) }

// asCertificate returns key as a certificate, or nil if it is a plain key. A type assertion is not enough, because
// agent keys have their own Go type.
func asCertificate(key ssh.PublicKey) *ssh.Certificate {
	parsed, _ := ssh.ParsePublicKey(key.Marshal())
	cert, _ := parsed.(*ssh.Certificate)
	return cert
}

// plainKey returns the key inside a certificate, or key itself if it is not a certificate.
func plainKey(key ssh.PublicKey) ssh.PublicKey {
	if cert := asCertificate(key); cert != nil {
		return cert.Key
	}
	return key
}

// revokes reports whether a revoked key is the key that a host presents, or the CA of its certificate.
func revokes(revoked, shown ssh.PublicKey) bool {
	cert := asCertificate(shown)
	return sameKey(plainKey(revoked), plainKey(shown)) || (cert != nil && sameKey(revoked, cert.SignatureKey))
}

func withMarker(keys []knownKey, marker string) []knownKey {
	return slices.DeleteFunc(slices.Clone(keys), func(k knownKey) bool { return k.marker != marker })
}

// algorithms returns the acceptable host key algorithms in order of preference, excluding SHA-1. It also reports
// whether the host has a known key. If so, only that key's type is accepted, because any other type would look like a
// changed key.
func (t trust) algorithms() (accepted []string, hasKnownKey bool) {
	entries := slices.Concat(t.keys, t.portless)
	plainKeys := withMarker(t.keys, noMarker)
	hasKnownKey = len(plainKeys) > 0
	if !hasKnownKey { // keys recorded without the port only set the order of preference
		plainKeys = withMarker(t.portless, noMarker)
	}

	var otherTypes []string
	for _, algorithm := range []string{ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384,
		ssh.KeyAlgoECDSA521, ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256} {
		usesAlgorithm := func(k knownKey) bool { // an RSA key has one type, but works with both RSA algorithms
			return k.key.Type() == algorithm || (k.key.Type() == ssh.KeyAlgoRSA && strings.HasPrefix(algorithm, "rsa-"))
		}
		if slices.ContainsFunc(plainKeys, usesAlgorithm) {
			accepted = append(accepted, algorithm)
		} else {
			otherTypes = append(otherTypes, algorithm)
		}
	}

	if !hasKnownKey || len(accepted) == 0 { // no usable key is known, so accept every type
		accepted = append(accepted, otherTypes...)
		otherTypes = nil
	}

	// Prefer certificates if there is a CA or a revocation to check them against. A known CA can vouch for a key of any
	// type. Without one, the key inside the certificate is checked, so its type must be an accepted one.
	var certAlgorithms []string
	switch {
	case len(withMarker(entries, markCA)) > 0:
		certAlgorithms = slices.Concat(accepted, otherTypes)
	case len(withMarker(entries, markRevoked))+len(t.route.revoked) > 0: // the host's CA may be revoked
		certAlgorithms = slices.Clone(accepted)
	}

	for i := range certAlgorithms {
		certAlgorithms[i] += "-cert-v01@openssh.com"
	}
	return append(certAlgorithms, accepted...), hasKnownKey
}

// check verifies a host key and returns nil, an unknownKeyError or an *Error. If a certificate is not accepted, the key
// inside it is checked instead.
func (t trust) check(shown ssh.PublicKey) error {
	entries := slices.Concat(t.keys, t.portless)
	for _, k := range withMarker(entries, markRevoked) {
		if revokes(k.key, shown) {
			return keyRevoked(t.route, k.place)
		}
	}

	note := ""
	if cert := asCertificate(shown); cert != nil {
		err := checkHostCertificate(cert, t.route.principal, withMarker(entries, markCA))
		if err == nil {
			return nil
		}
		note = " (its certificate was not accepted: " + strings.TrimPrefix(err.Error(), "ssh: ") + ")"
	}

	isShownKey := func(k knownKey) bool { return sameKey(k.key, plainKey(shown)) }
	plainKeys := withMarker(t.keys, noMarker)
	switch {
	case slices.ContainsFunc(plainKeys, isShownKey):
		return nil
	case len(plainKeys) == 0 && slices.ContainsFunc(withMarker(t.portless, noMarker), isShownKey):
		return nil // known under the host's name without its port
	case len(plainKeys) == 0:
		return unknownKeyError{key: shown, note: note}
	}

	// The host is known, but with other keys.
	var places []string
	for _, k := range plainKeys {
		places = append(places, fmt.Sprintf("%s (%s)", k.place, ssh.FingerprintSHA256(k.key)))
	}
	return keyChanged(t.route,
		fmt.Errorf("the host's key differs from the one in %s%s", strings.Join(places, ", "), note))
}

func checkHostCertificate(cert *ssh.Certificate, principal string, cas []knownKey) error {
	switch {
	case !slices.ContainsFunc(cas, func(k knownKey) bool { return sameKey(k.key, cert.SignatureKey) }):
		return errors.New("no @cert-authority line for this host lists its CA")
	case cert.CertType != ssh.HostCert:
		return errors.New("not a host certificate")
	case cert.Signature.Format == ssh.KeyAlgoRSA || cert.Signature.Format == "ssh-dss":
		return errors.New("signed with SHA-1")
	}
	return new(ssh.CertChecker).CheckCert(principal, cert)
}

func keyRevoked(r *route, place string) *Error {
	return r.newError(HostKeyChanged, fmt.Errorf("the host's key is marked as revoked in %s", place),
		"Give the host a new key, or a new certificate if its CA is revoked")
}

func keyChanged(r *route, err error) *Error {
	return r.newError(HostKeyChanged, fmt.Errorf("%w: the host was reinstalled, or another machine is answering at its address", err),
		"If it was reinstalled, remove the old key (ssh-keygen -R '"+r.knownAs+"') and try again")
}
