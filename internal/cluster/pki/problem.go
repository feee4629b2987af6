package pki

import (
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
)

// Superseded is the result of Problem for a certificate whose CA is still trusted but no longer signs.
const Superseded = "its CA has been superseded by a newer one"

// Problem returns the reason why a certificate does not match r or is due for renewal, or "" if it is fine. The
// certificate, its key and the expected CA are in PEM form. A different key algorithm is not a problem: an existing key
// is kept until the certificate is renewed.
func Problem(certificate, key, caPEM []byte, r Request, now time.Time) string {
	if why := Invalid(certificate, key, caPEM, r.CommonName, now); why != "" {
		return why
	}
	all, err := certificates(certificate)
	if err != nil {
		return err.Error()
	}
	c := all[0]

	// r.Trust is set for a CA that is rotated. caPEM may then hold several CAs, of which the first signs new
	// certificates. A certificate from one of the others is still valid, but must be replaced.
	if r.Trust != "" && !SignedByFirst(certificate, caPEM) {
		return Superseded
	}
	if why := r.describeMismatch(c); why != "" {
		return why
	}
	if remaining := c.NotAfter.Sub(now); remaining < c.NotAfter.Sub(c.NotBefore)/3 {
		return fmt.Sprintf("it expires on %s, and less than a third of its lifetime is left", day(c.NotAfter))
	}
	return ""
}

// Invalid returns the reason why a certificate and its key are not valid for commonName under the given CA, or "" if
// they are. This check is sufficient for components that renew their own certificates, such as kubelets.
func Invalid(certificate, key, caPEM []byte, commonName string, now time.Time) string {
	all, err := certificates(certificate)
	if err != nil {
		return err.Error()
	}
	c := all[0]
	k, err := parseKey(key)
	if err != nil {
		return err.Error()
	}
	if !samePublic(c.PublicKey, k.Public()) {
		return "it does not match its private key"
	}

	cas, err := certificates(caPEM)
	if err != nil {
		return "its CA: " + err.Error()
	}
	if !slices.ContainsFunc(cas, func(a *x509.Certificate) bool { return c.CheckSignatureFrom(a) == nil }) {
		return "it was signed by a different CA"
	}

	switch {
	case c.Subject.CommonName != commonName:
		return fmt.Sprintf("it was issued for %s instead of %s", c.Subject.CommonName, commonName)
	case now.After(c.NotAfter):
		return fmt.Sprintf("it expired on %s", day(c.NotAfter))
	case now.Before(c.NotBefore):
		return fmt.Sprintf("it is not valid before %s; check the host's clock",
			c.NotBefore.UTC().Format("2006-01-02 15:04 MST"))
	}
	return ""
}

// describeMismatch describes how the groups, names and usages of c differ from r, or returns "" if they match.
func (r Request) describeMismatch(c *x509.Certificate) string {
	if c.IsCA {
		return "it is a CA certificate"
	}

	var reasons []string
	missing, extra := compare(sortedSet(c.Subject.Organization), sortedSet(r.Organizations))
	reasons = appendReason(reasons, "it lacks the group ", missing)
	reasons = appendReason(reasons, "it has the extra group ", extra)

	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		if a, ok := netip.AddrFromSlice(ip); ok {
			names = append(names, a.Unmap().String())
		}
	}
	wanted := append(r.dnsNames(), words.Strings(r.addresses())...)
	missing, extra = compare(sortedSet(names), sortedSet(wanted))
	reasons = appendReason(reasons, "it lacks the name ", missing)
	reasons = appendReason(reasons, "it has the extra name ", extra)

	missing, extra = compare(usageNames(c.ExtKeyUsage), usageNames(r.usages()))
	reasons = appendReason(reasons, "it is not valid for ", missing)
	reasons = appendReason(reasons, "it is also valid for ", extra)
	return strings.Join(reasons, ", and ")
}

// compare returns the elements of wanted that are missing from got, and the elements of got that are not wanted.
func compare(got, wanted []string) (lacks, more []string) {
	lacks = slices.DeleteFunc(slices.Clone(wanted), func(s string) bool { return slices.Contains(got, s) })
	more = slices.DeleteFunc(slices.Clone(got), func(s string) bool { return slices.Contains(wanted, s) })
	return lacks, more
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

func appendReason(why []string, what string, list []string) []string {
	if len(list) == 0 {
		return why
	}
	return append(why, what+strings.Join(list, ", "))
}

func usageNames(list []x509.ExtKeyUsage) []string {
	var names []string
	for _, u := range list {
		switch u {
		case x509.ExtKeyUsageServerAuth:
			names = append(names, "servers")
		case x509.ExtKeyUsageClientAuth:
			names = append(names, "clients")
		default:
			names = append(names, fmt.Sprintf("usage %d", u))
		}
	}
	return names
}

func day(t time.Time) string { return t.UTC().Format(time.DateOnly) }
