package v1alpha1

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// checkEndpoint validates the endpoint section.
func (v *validation) checkEndpoint(c *Cluster) {
	e := c.Endpoint
	oneOf(v, "endpoint.kind", e.Kind, LocalEndpoint, ExternalEndpoint, KeepalivedEndpoint)
	v.checkEndpointName(e)
	switch e.Kind {
	case LocalEndpoint:
		for _, field := range []string{"address", "port"} {
			if v.isSet("endpoint." + field) {
				v.reject("endpoint."+field, "endpoint.kind: external, or no "+field,
					"this field does not apply to kind local, where each worker has its own load balancer")
			}
		}
		if hint := addressHint(e.Address, endpointPortField(e)); hint != "" { // the address has a port, or is a URL
			v.reject("endpoint.address", hint, "%q is invalid", withoutSecrets(e.Address))
		}
	case ExternalEndpoint:
		v.checkEndpointAddress(c)
		portsValid := !v.hasProblem("endpoint.port") && !v.hasProblem("apiServer.port")
		if portsValid && e.Port != c.APIServer.Port && !e.Local {
			v.reject("endpoint.port",
				"the API server port, or endpoint.local: true, which gives workers their own load balancers so "+
					"that only users connect to this port",
				"%d differs from the API server port %d, but all nodes use the same name and port for the API", e.Port,
				c.APIServer.Port)
		}
	case KeepalivedEndpoint:
		v.checkEndpointAddress(c)
		v.checkKeepalived(c)
	}

	if e.Kind != KeepalivedEndpoint {
		v.checkNoKeepalived(e)
	}
}

// endpointPortField returns the field that sets the port of the endpoint's address.
func endpointPortField(e Endpoint) string {
	if e.Kind == KeepalivedEndpoint {
		return "apiServer.port"
	}
	return "endpoint.port"
}

// checkNoKeepalived rejects keepalived options and loadbalancer hosts for endpoint kinds that do not use them.
func (v *validation) checkNoKeepalived(e Endpoint) {
	if e.Kind != LocalEndpoint && e.Kind != ExternalEndpoint {
		return // the kind is invalid, which is reported elsewhere
	}
	if e.Keepalived.isSet() {
		v.reject("endpoint.keepalived", "endpoint.kind: keepalived, or remove this section", "the kind %s has no virtual IP",
			e.Kind)
	}

	for i, h := range v.hosts {
		if slices.Contains(h.Roles, LoadBalancer) {
			v.reject(v.fields[i]+".roles", "endpoint.kind: keepalived, or another role",
				"%s has the role %s, which is unused with endpoint kind %s", h.Name,
				LoadBalancer, e.Kind)
			return // report only the first host
		}
	}
}

var interfaceName = lazyRegexp(`^[A-Za-z0-9][A-Za-z0-9_.-]{0,14}$`)

// checkKeepalived checks the options of a virtual IP.
func (v *validation) checkKeepalived(c *Cluster) {
	const field = "endpoint.keepalived"
	keepalived := c.Endpoint.Keepalived
	if v.isSet("endpoint.port") {
		v.reject("endpoint.port", "apiServer.port instead", "the virtual IP always uses the API server port")
	}
	oneOf(v, field+".role", keepalived.Role, LoadBalancer, ControlPlane)
	v.matches(field+".interface", keepalived.Interface, interfaceName, "the name of a network interface, such as eth1")

	vrrpHosts := map[string]bool{}
	unusedBalancerField := "" // the roles of the first loadbalancer host that keepalived.Role does not select
	for i, h := range v.hosts {
		if slices.Contains(h.Roles, keepalived.Role) {
			vrrpHosts[h.Name] = true
		} else if slices.Contains(h.Roles, LoadBalancer) && unusedBalancerField == "" {
			unusedBalancerField = v.fields[i] + ".roles"
		}
	}

	switch {
	case len(v.hosts) == 0 || v.hostsIncomplete || v.hasProblem(field+".role"):
		// An earlier problem leaves the VRRP hosts unknown.
	case len(vrrpHosts) == 0:
		v.reject(field+".role", "hosts with that role, or the role "+string(ControlPlane), "no host has the role %s",
			keepalived.Role)
	case unusedBalancerField != "":
		v.reject(unusedBalancerField, "endpoint.keepalived.role: loadbalancer, or another role",
			"this host has the role %s, but the VIP runs on hosts with the role %s", LoadBalancer, keepalived.Role)
	}

	if !isVRRPInterval(keepalived.Interval) {
		v.reject(field+".interval", "a multiple of 10ms, from 100ms to 1s", "%q is invalid", keepalived.Interval)
	}

	for _, name := range slices.Sorted(maps.Keys(keepalived.Priorities)) {
		at := join(field+".priorities", name)
		if p := keepalived.Priorities[name]; (p < 1 || p > 254) && !v.hasProblem(at) {
			v.reject(at, "1 to 254", "%d is invalid", p)
		}
		if !vrrpHosts[name] && !v.hostsIncomplete && !v.hasProblem(field+".role") {
			v.reject(at, "the name of a host with the role "+string(keepalived.Role), "there is no such host %q", name)
		}
	}

	v.checkLoadBalancerPorts(c)
}

// isVRRPInterval reports whether s is a multiple of 10ms, from 100ms to 1s.
func isVRRPInterval(s string) bool {
	d, err := time.ParseDuration(s)
	return err == nil && d >= 100*time.Millisecond && d <= time.Second && d%(10*time.Millisecond) == 0
}

// checkLoadBalancerPorts checks that the load balancer's ports do not conflict with other ports.
func (v *validation) checkLoadBalancerPorts(c *Cluster) {
	k := c.Endpoint.Keepalived
	portUsers := map[int]string{c.APIServer.Port: "API servers", HealthPort: "the load balancer health check"}
	maps.Copy(portUsers, takenPorts)
	for _, p := range append(etcdPorts(c.Etcd), eventsPorts(c.Etcd.Events)...) {
		portUsers[p.port] = p.usedBy
	}

	claimPort := func(field string, port int) {
		if usedBy, taken := portUsers[port]; taken && !v.hasProblem(field) {
			v.reject(field, "another port", "port %d is used by %s", port, usedBy)
		}
		portUsers[port] = "load balancers"
	}

	claimPort("endpoint.keepalived.balancerPort", k.BalancerPort)
	if s := k.Statistics; s.isSet() {
		const field = "endpoint.keepalived.statistics"
		if s.Port != 0 {
			claimPort(field+".port", s.Port)
		}
		v.checkCredentials(field+".credentials", s.Credentials)
		v.matches(field+".credentials.username", s.Credentials.Username, userName,
			"letters, digits, and _ . -, at most 32")
	}
}

// isSet reports whether any of the statistics fields is set.
func (s Statistics) isSet() bool {
	return s.Port != 0 || s.Credentials.isSet()
}

// isSet reports whether any of the keepalived options is set.
func (k Keepalived) isSet() bool {
	return k.Role != "" || k.RouterID != 0 || k.Interval != "" || len(k.Priorities) > 0 || k.Preempt ||
		k.Interface != "" || k.BalancerPort != 0 || k.Statistics.isSet()
}

// checkEndpointName validates the DNS name that hosts use for the API. It must not be the name of a host, and must
// match the name of an external load balancer that nodes connect to.
func (v *validation) checkEndpointName(e Endpoint) {
	const field, want = "endpoint.name", "a DNS name with a dot, such as api.prod.internal"
	lastLabel := e.Name[strings.LastIndex(e.Name, ".")+1:]
	hasDot := lastLabel != e.Name
	endsInNumber := strings.Trim(lastLabel, "0123456789") == "" // as an IPv4 address does
	switch {
	case !v.isSet(field) && (v.hasProblem("name") || e.loadBalancerName() != ""):
		// The default comes from the cluster's name or from endpoint.address, which are checked separately.
	case len(e.Name) > 253 || !dnsName().MatchString(e.Name) || !hasDot || endsInNumber:
		v.reject(field, cmp.Or(addressHint(e.Name, "apiServer.port"), want), "%q is invalid", e.Name)
	case slices.ContainsFunc(v.hosts, func(h Host) bool { return h.Name == e.Name || h.Address == e.Name }):
		v.reject(field, "a unique name", "%s is the name or address of a host", e.Name)
	case e.loadBalancerName() != "" && e.Name != e.loadBalancerName():
		v.reject(field, "the same as endpoint.address, an endpoint.address that is an IP address, or endpoint.local: true",
			"workers resolve %s through /etc/hosts, which needs an IP address, but endpoint.address is the DNS name %s", e.Name,
			e.Address)
	}
}

// checkEndpointAddress checks that the endpoint address is valid, does not belong to a host, and is outside the Pod and
// Service CIDRs.
func (v *validation) checkEndpointAddress(c *Cluster) {
	const field = "endpoint.address"
	e := c.Endpoint
	want := "an IP address or a DNS name with a dot, such as 192.0.2.10 or api.example.com"
	if e.Kind == KeepalivedEndpoint {
		want = "an unused IP address, such as 192.0.2.10, in the network of the VRRP hosts"
	}

	if e.Address == "" {
		v.wrongOrMissing(field, "", want)
		return
	}

	if hint := addressHint(e.Address, endpointPortField(e)); hint != "" { // the address has a port, or is a URL
		v.reject(field, hint, "%q is invalid", withoutSecrets(e.Address))
		return
	}

	ip, err := netip.ParseAddr(e.Address)
	if err != nil { // not an IP address; only an external load balancer may have a DNS name
		isNameWithDot := len(e.Address) <= 253 && isAddressOrName(e.Address) && strings.Contains(e.Address, ".")
		if e.Kind == KeepalivedEndpoint || !isNameWithDot {
			v.reject(field, want, "%q is invalid", e.Address)
		} else if slices.ContainsFunc(v.hosts,
			func(h Host) bool { return h.Name == e.Address || h.Address == e.Address }) {
			v.reject(field, "the address of your load balancer", "%s is a single host, not a load balancer for all API servers", e.Address)
		}
		return
	}

	switch hostName := v.hostAt(ip); {
	case ip.Zone() != "" || ip.IsUnspecified() || ip.IsMulticast() || ip.IsLoopback() || ip.IsLinkLocalUnicast():
		v.reject(field, want+", reachable from other hosts", "%q is invalid", e.Address)
	case hostName != "":
		v.reject(field, "an address that no host has", "%s is the address of host %s, not of a load balancer for all API servers", e.Address,
			hostName)
	}

	for _, r := range slices.Concat(c.Network.PodRanges, c.Network.ServiceRanges) {
		if p, err := netip.ParsePrefix(r); err == nil && p.Contains(ip.Unmap()) {
			v.rejectIfNew(field, "an address outside network.podRanges and network.serviceRanges, or different CIDRs",
				"%s is within %s", e.Address, r)
		}
	}
}

// hostAt returns the name of the host with the given address, or "" if there is none.
func (v *validation) hostAt(a netip.Addr) string {
	for _, h := range v.hosts {
		for _, s := range append(slices.Clone(h.InternalAddresses), h.Address) {
			if has, err := netip.ParseAddr(s); err == nil && has.Unmap() == a.Unmap() {
				return h.Name
			}
		}
	}
	return ""
}
