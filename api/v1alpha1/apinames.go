package v1alpha1

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
)

// refuseAPINames refuses workers that share a name or address with the API. The same CA signs kubelet and API
// server certificates, so such a worker gets no serving certificate: it could use one to impersonate the API.
func (v *validation) refuseAPINames(c *Cluster) {
	if v.hasProblem("endpoint") { // that error may already name the worker
		return
	}

	reserved := v.apiNames(c)
	for i, h := range v.hosts {
		// A control plane node is exempt: it serves the API anyway.
		if !slices.Contains(h.Roles, Worker) || slices.Contains(h.Roles, ControlPlane) {
			continue
		}
		check := func(field, san string) {
			if reserved[canonicalSAN(san)] {
				v.refuseRisk(WorkerWithAPIName, v.fields[i]+"."+field, "a name or address that the API does not use",
					san+" also identifies the API, so this worker's kubelet gets no serving certificate: logs, exec "+
						"and metrics fail on it")
			}
		}

		check("name", h.Name)
		for _, a := range h.InternalAddresses {
			check("internalAddresses", a)
		}

		// Without internalAddresses, an SSH address that is an IP address becomes the internal address.
		if _, err := netip.ParseAddr(h.Address); err == nil && len(h.InternalAddresses) == 0 {
			check("address", h.Address)
		}
	}
}

// apiNames returns the set of names and addresses that identify the API, in canonical form.
func (v *validation) apiNames(c *Cluster) map[string]bool {
	names := []string{c.Endpoint.Name, c.Endpoint.Address, "kubernetes", "kubernetes.default", "kubernetes.default.svc",
		"kubernetes.default.svc." + cmp.Or(c.Network.DNSDomain, "cluster.local")}
	for _, h := range v.hosts {
		if slices.Contains(h.Roles, ControlPlane) {
			names = append(names, h.Address)
		}
	}

	isAPIName := map[string]bool{}
	for _, name := range names {
		isAPIName[canonicalSAN(name)] = name != ""
	}
	return isAPIName
}

// canonicalSAN returns the same string for all spellings of a DNS name or IP address.
func canonicalSAN(san string) string {
	if a, err := netip.ParseAddr(san); err == nil {
		return a.Unmap().String()
	}
	return strings.TrimSuffix(strings.ToLower(san), ".")
}
