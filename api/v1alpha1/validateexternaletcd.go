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
		// Without endpoints, the rest of the section would be ignored.
		hasOtherFields := e.CA != "" || e.Certificate != "" || e.Key != "" || e.Prefix != "" ||
			len(e.EventsEndpoints) > 0
		if v.isSet(field+".endpoints") || hasOtherFields {
			v.reject(field, field+".endpoints, or remove this section", "no endpoints are listed for the external etcd")
		}
		return
	}

	v.checkExternalEndpoints(e.Endpoints, e.EventsEndpoints)
	for _, f := range []struct{ name, value, want string }{
		{"ca", e.CA, "a file with etcd's CA certificates"},
		{"certificate", e.Certificate, "a file with the client certificate for API servers"},
		{"key", e.Key, "a file with the client certificate's private key"},
	} {
		if f.value == "" {
			v.wrongOrMissing(field+"."+f.name, "", f.want)
		}
	}

	if e.Prefix != "" && !isKeyPrefix(e.Prefix) {
		v.reject(field+".prefix", "a path such as /registry", "%q is invalid", e.Prefix)
	}
	v.rejectManagedEtcd(c)
}

// checkExternalEndpoints checks that the client URLs of an external etcd are valid and distinct.
func (v *validation) checkExternalEndpoints(endpoints, eventsEndpoints []string) {
	all := slices.Concat(endpoints, eventsEndpoints)
	for i, endpoint := range all {
		field := fmt.Sprintf("etcd.external.endpoints[%d]", i)
		if i >= len(endpoints) {
			field = fmt.Sprintf("etcd.external.eventsEndpoints[%d]", i-len(endpoints))
		}

		switch {
		case !isEndpoint(endpoint):
			v.wrongOrMissing(field, withoutSecrets(endpoint), "a client URL such as https://etcd1.example.com:2379")
		case slices.Contains(all[:i], endpoint):
			v.reject(field, "", "%s is given twice", endpoint)
		}
	}
}

// rejectManagedEtcd rejects the roles and fields that apply only to an etcd that Kubewright runs.
func (v *validation) rejectManagedEtcd(c *Cluster) {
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

// isKeyPrefix reports whether s is a valid etcd key prefix: an absolute path that does not end in a slash.
func isKeyPrefix(s string) bool {
	return strings.HasPrefix(s, "/") && !strings.HasSuffix(s, "/") && !strings.ContainsFunc(s, notInPrefix)
}

// notInPrefix reports whether a character is invalid in an etcd key prefix.
func notInPrefix(r rune) bool {
	isAlphanumeric := (r >= '0' && r <= '9') || (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z')
	return !isAlphanumeric && !strings.ContainsRune("/-_.", r)
}
