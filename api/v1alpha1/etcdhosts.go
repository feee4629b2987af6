package v1alpha1

import "slices"

// EtcdHosts returns the hosts that run members of the main etcd cluster: those with the etcd role, or all control plane
// hosts if no host has that role. events names the hosts of the events cluster. Dedicated etcd hosts among them run
// only the events cluster, unless that would leave no host with the etcd role for the main cluster.
func EtcdHosts(hosts []Host, events []string) []Host {
	var withEtcdRole, notEventsOnly, controlPlanes []Host
	for _, h := range hosts {
		switch {
		case slices.Contains(h.Roles, Etcd):
			withEtcdRole = append(withEtcdRole, h)
			eventsOnly := len(h.Roles) == 1 && slices.Contains(events, h.Name)
			if !eventsOnly {
				notEventsOnly = append(notEventsOnly, h)
			}
		case slices.Contains(h.Roles, ControlPlane):
			controlPlanes = append(controlPlanes, h)
		}
	}

	switch {
	case len(notEventsOnly) > 0:
		return notEventsOnly
	case len(withEtcdRole) > 0:
		return withEtcdRole
	}
	return controlPlanes
}
