package v1alpha1

import "slices"

// checkMembers validates the number of control plane hosts and etcd members. It needs only the names and roles of
// those hosts, so other errors in the hosts do not hide its result.
func (v *validation) checkMembers(c *Cluster) {
	hosts, known := memberCandidates(c.Hosts)
	if !known {
		return
	}
	hasRole := func(r Role) bool {
		return slices.ContainsFunc(hosts, func(h Host) bool { return slices.Contains(h.Roles, r) })
	}
	if !hasRole(ControlPlane) {
		v.reject("hosts", "three for high availability, or one", "no host has the role %s", ControlPlane)
	}

	members := len(EtcdHosts(hosts, expandAll(c.Etcd.Events.Hosts)))
	// With an external etcd, any number of control plane hosts is valid. Zero members are reported above. An import
	// (v.observed) must accept a running cluster with any number.
	if c.Etcd.External.Wanted() || members == 0 || v.observed {
		return
	}

	role := Etcd
	want := "1, 3, 5 or 7"
	switch {
	case !hasRole(Etcd):
		role = ControlPlane
		want += ", or that many hosts with the role etcd"
	case members >= 4 && !c.Etcd.Events.Wanted():
		want += "; to run a second etcd for events on some of them, list those in etcd.events.hosts"
	}

	switch {
	case members > 7:
		v.reject("hosts", want, "%d hosts have the role %s, and that many members make etcd slow", members, role)
	case members%2 == 0:
		v.reject("hosts", want, "%d hosts have the role %s, and an even number of etcd members tolerates no more "+
			"failures than one member fewer", members, role)
	}
}

// memberCandidates returns the names and intended roles of the control plane and etcd hosts. It reports false if an
// error in the file leaves their number unknown.
func memberCandidates(entries []Host) (hosts []Host, known bool) {
	for _, entry := range entries {
		var roles []Role
		for _, r := range entry.Roles {
			roles = append(roles, intendedRole(r))
		}

		if len(roles) == 0 || slices.Contains(roles, "") {
			return nil, false // a missing or unknown role may be meant as control-plane or etcd
		}
		if !slices.Contains(roles, ControlPlane) && !slices.Contains(roles, Etcd) {
			continue
		}

		names, err := expand(entry.Name)
		if err != nil || len(hosts)+len(names) > maxRange {
			return nil, false
		}
		addresses, err := expandAddress(entry.Address)
		if err == nil && entry.Address != "" && len(addresses) != len(names) {
			return nil, false // either range may be the wrong one
		}

		for _, name := range names {
			hosts = append(hosts, Host{Name: name, Roles: roles})
		}
	}
	return hosts, true
}

// intendedRole returns the role that a name stands for, also in the spelling of other installers, or "" if there is
// none.
func intendedRole(name Role) Role {
	switch fold(string(name)) {
	case "controlplane", "master", "controller", "server", "kubecontrolplane", "kubemaster":
		return ControlPlane
	case "etcd":
		return Etcd
	case "worker", "node", "agent", "kubenode":
		return Worker
	case "loadbalancer", "lb":
		return LoadBalancer
	case "registry":
		return RegistryRole
	}
	return ""
}
