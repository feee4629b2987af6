package v1alpha1

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
)

// checkProxy validates runtime.proxy. If any of its fields is set, the URL is required.
func (v *validation) checkProxy(p Proxy) {
	hasCredentials := p.Credentials.isSet()
	if p.URL == "" && !hasCredentials && len(p.NoProxy) == 0 {
		return
	}
	v.checkProxyURL("runtime.proxy", p.URL)
	if hasCredentials {
		v.checkCredentials("runtime.proxy.credentials", p.Credentials)
	}

	for i, entry := range p.NoProxy {
		_, err := netip.ParsePrefix(entry)
		isCIDR := err == nil
		// A domain may also be written as *.example.com or .example.com.
		host := strings.TrimPrefix(strings.TrimPrefix(entry, "*."), ".")
		if !isCIDR && !isHostAndPort(host) {
			v.wrongOrMissing(fmt.Sprintf("runtime.proxy.noProxy[%d]", i), withoutSecrets(entry),
				"one domain, IP address or CIDR, such as example.com, 192.0.2.5:5000 or 192.0.2.0/24")
		}
	}
}

// checkProxyURL validates the url of the proxy at field. It rejects a login in the URL without showing it.
func (v *validation) checkProxyURL(field, address string) {
	u, err := url.Parse(address)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || !isHostAndPort(u.Host) ||
		strings.TrimSuffix(address, "/") != u.Scheme+"://"+u.Host {
		v.wrongOrMissing(field+".url", withoutSecrets(address[max(0, strings.LastIndex(address, "@")):]),
			"http://host[:port] or https://host[:port]; put credentials in "+field+".credentials")
	}
}

// isHostAndPort reports whether s is a DNS name or an IP address, with an optional port.
func isHostAndPort(s string) bool {
	if host, port, err := net.SplitHostPort(s); err == nil {
		if _, err := strconv.ParseUint(port, 10, 16); err != nil {
			return false
		}
		s = host
	}
	return net.ParseIP(strings.Trim(s, "[]")) != nil || dnsName().MatchString(strings.ToLower(s))
}
