package v1alpha1

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// checkExternalEtcd checks that an external etcd has endpoints and credentials, and that the file sets no options for a
// managed etcd.
func (v *validation) checkExternalEtcd(c *Cluster) {
	const field = "etcd.external"
	e := c.Etcd.External
	if !e.Wanted() {
		if v.isSet(field+".endpoints") || e.CA != "" || e.Certificate != "" || e.Key != "" || e.Prefix != "" ||
			len(e.EventsEndpoints) > 0 {
			v.reject(field, field+".endpoints, or remove this section", "no endpoints are listed for the external etcd")
		}
		return
	}

	all := slices.Concat(e.Endpoints, e.EventsEndpoints)
	for i, u := range all {
		at := fmt.Sprintf("%s.endpoints[%d]", field, i)
		if n := i - len(e.Endpoints); n >= 0 {
			at = fmt.Sprintf("%s.eventsEndpoints[%d]", field, n)
		}
		switch {
		case !isEndpoint(u):
			v.wrongOrMissing(at, u, "a client URL such as https://etcd1.example.com:2379")
		case slices.Contains(all[:i], u):
			v.reject(at, "", "%s is given twice", u)
		}
	}

	for _, f := range []struct{ name, value, want string }{
		{"ca", e.CA, "a file with etcd's CA certificates"},
		{"certificate", e.Certificate, "a file with the client certificate for API servers"},
		{"key", e.Key, "a file with the client certificate's private key"},
	} {
		if f.value == "" {
			v.wrongOrMissing(field+"."+f.name, "", f.want)
		}
	}

	if p := e.Prefix; p != "" && (!strings.HasPrefix(p, "/") || p == "/" || strings.HasSuffix(p, "/") ||
		strings.ContainsFunc(p, notInPrefix)) {
		v.reject(field+".prefix", "a path such as /registry", "%q is invalid", p)
	}
	for i, h := range v.hosts {
		if at := v.fields[i] + ".roles"; slices.Contains(h.Roles, Etcd) && !v.hasProblem(at) {
			v.reject(at, "no host with the role etcd, or no etcd.external",
				"%s has the role etcd, but etcd is external", h.Name)
		}
	}

	for _, name := range []string{"quota", "compactionRetention", "compactionMode", "dataDir", "clientPort", "peerPort",
		"metricsAddress", "extraArgs"} {
		if v.isSet("etcd." + name) {
			v.reject("etcd."+name, "either this field or etcd.external, not both",
				"this field does not apply to an external etcd")
		}
	}

	if c.Etcd.Events.Wanted() {
		v.reject("etcd.events", "either this section or etcd.external, not both",
			"an events cluster cannot be combined with an external etcd, because API servers trust only one CA for all etcd clusters")
	}
}

// isEndpoint reports whether s is a valid etcd client URL: https, with a host and port and nothing else.
func isEndpoint(s string) bool {
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "https" || u.User != nil || u.Path != "" || u.RawQuery != "" || u.Fragment != "" ||
		u.Opaque != "" {
		return false
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	return err == nil && port > 0 && isAddressOrName(u.Hostname())
}

// notInPrefix reports whether a character is invalid in an etcd key prefix.
func notInPrefix(r rune) bool {
	return !(r == '/' || r == '-' || r == '_' || r == '.' || (r >= '0' && r <= '9') || (r >= 'a' && r <= 'z') ||
		(r >= 'A' &&
			r <= 'Z'))
}
