package v1alpha1

import "slices"

// EtcdHosts returns the hosts that run members of the main etcd cluster: those with the etcd role, or all control plane
// hosts if no host has that role. Dedicated etcd hosts that are listed in events run only the events cluster, unless
// that would leave no host with the etcd role for the main cluster.
func EtcdHosts(hosts []Host, events []string) []Host {
	var with, others, planes []Host
	for _, h := range hosts {
		switch {
		case slices.Contains(h.Roles, Etcd):
			with = append(with, h)
			if len(h.Roles) > 1 || !slices.Contains(events, h.Name) {
				others = append(others, h)
			}
		case slices.Contains(h.Roles, ControlPlane):
			planes = append(planes, h)
		}
	}

	switch {
	case len(others) > 0:
		return others
	case len(with) > 0:
		return with
	}
	return planes
}
