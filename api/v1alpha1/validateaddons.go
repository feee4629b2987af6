package v1alpha1

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
)

// Limits of the optional add-ons.
const (
	maxPoolEntries  = 100
	maxIngressFlags = 200
)

// traefikFlag matches a flag of Traefik, such as entryPoints.websecure.http.tls.domains[0].main.
var traefikFlag = lazyRegexp(`^[A-Za-z][-\w]*(\.[-\w/]+(\[[0-9]+\])?)*$`)

// checkOptionalAddons validates the add-ons for storage, LoadBalancer addresses and ingress. c must have its Kubernetes
// defaults filled in.
func (v *validation) checkOptionalAddons(c *Cluster) {
	v.checkLocalStorage(c)
	v.checkAddressPool(c)
	v.checkBGPPeers(c)
	v.checkIngress(c)
}

// checkLocalStorage keeps volumes out of the directories of other programs, some of which a reset empties.
func (v *validation) checkLocalStorage(c *Cluster) {
	const field = "addons.localStorage.directory"
	storage := c.Addons.LocalStorage
	if storage.Directory == "" {
		return // the default directory needs no check
	}
	// An explicit "enabled: false" may keep its directory. Without the field, the user probably forgot it.
	if !v.isSet("addons.localStorage.enabled") {
		v.reject(field, "enabled: true as well", "local storage is off by default")
		return
	}
	v.checkDedicatedDirectory(field, storage.Directory, defaultStorageDir)
	if v.hasProblem(field) {
		return
	}

	v.matches(field, storage.Directory, plainPath, "a path of letters, digits, and _ . -")
	for _, other := range append(c.directoriesOfReset(), c.Registry.DataDir) {
		if other != "" && directoriesOverlap(storage.Directory, other) {
			v.reject(field, "a dedicated directory", "%s overlaps with %s, which Kubewright manages",
				storage.Directory, other)
			return
		}
	}
}

// checkAddressPool validates the addresses that MetalLB gives to Services. They must overlap neither each other nor an
// address that the cluster uses.
func (v *validation) checkAddressPool(c *Cluster) {
	const field = "addons.loadBalancer.addresses"
	const want = "an address, a range such as 192.0.2.200-192.0.2.220, or a CIDR"
	entries := c.Addons.LoadBalancer.Addresses
	if len(entries) == 0 || !v.checkCount(field, len(entries), maxPoolEntries) {
		return
	}

	used := c.usedAddresses()
	for i, text := range entries {
		at := fmt.Sprintf("%s[%d]", field, i)
		addresses, err := parseAddressRange(text)
		conflict := slices.IndexFunc(used, func(u addressUse) bool { return u.overlaps(addresses) })
		switch {
		case text == "":
			v.wrongOrMissing(at, text, want)
		case err != nil:
			v.reject(at, want, "%v", err)
		case conflict >= 0:
			v.reject(at, "unused addresses in the nodes' subnet", "%s overlaps with %s", text, used[conflict].user)
		case !c.podsHaveFamily(addresses.First.Is6()) && !v.hasProblem("network.podRanges"):
			v.reject(at, "an IP family of network.serviceRanges", "%s is %s, which Services do not use", text,
				family(addresses.First))
		default:
			used = append(used, addressUse{AddressRange: addresses, user: fmt.Sprintf("%s (%s)", at, text)})
		}
	}

	v.checkPoolRouting(c)
	v.checkPortsFree(c, "addons.loadBalancer", MetalLBPort)
	if c.HasRegistry() && c.Registry.Port == MetalLBPort {
		v.reject("registry.port", "another port", "port %d is used by addons.loadBalancer", MetalLBPort)
	}
}

// MetalLBPort is the TCP and UDP port on which MetalLB's speakers detect failed nodes.
const MetalLBPort = 7946

// addressUse is a range of addresses, with a description of what uses it.
type addressUse struct {
	AddressRange
	user string
}

// usedAddresses returns the addresses that MetalLB's pool must not contain, each with a description of its use.
func (c *Cluster) usedAddresses() []addressUse {
	var used []addressUse
	add := func(address, user string) {
		if a, err := netip.ParseAddr(address); err == nil { // not a DNS name
			used = append(used, addressUse{AddressRange{a.Unmap(), a.Unmap()}, fmt.Sprintf("%s (%s)", user, a)})
		}
	}

	addCIDRs := func(list []string, user string) {
		for _, text := range list {
			if p, err := netip.ParsePrefix(text); err == nil {
				used = append(used, addressUse{rangeOf(p), fmt.Sprintf("%s (%s)", user, p)})
			}
		}
	}
	for _, p := range specialRanges {
		addCIDRs([]string{p.String()}, "special-purpose addresses")
	}

	add(c.Endpoint.Address, "endpoint.address")
	add(c.Registry.Address, "registry.address")
	add(c.DNSCacheAddress().String(), "the DNS cache")
	addCIDRs(c.Network.PodRanges, "network.podRanges")
	addCIDRs(c.Network.ServiceRanges, "network.serviceRanges")

	for _, h := range c.Hosts {
		for _, a := range append([]string{h.Address}, h.InternalAddresses...) {
			add(a, "the address of host "+h.Name)
		}
	}
	return used
}

// checkPoolRouting checks that kube-proxy, or a plugin that replaces it, can forward what MetalLB attracts to a node.
func (v *validation) checkPoolRouting(c *Cluster) {
	if plugin := c.Network.Plugin; c.KubeProxy.Disabled && (plugin == Flannel || plugin == Routed) {
		v.reject("addons.loadBalancer.addresses", "kube-proxy, or a network plugin that replaces it",
			"the addresses would be unreachable, because kube-proxy is disabled and %s does not serve Services", plugin)
	}
	ipvs, _ := c.KubeProxy.Config["ipvs"].(map[string]any)
	if strict, set := ipvs["strictARP"].(bool); set && !strict && c.KubeProxy.Mode == IPVS {
		v.reject("kubeProxy.config.ipvs.strictARP", "true, which is the default with addons.loadBalancer",
			"every node would answer ARP requests for the addresses of addons.loadBalancer")
	}
}

// checkIngress validates addons.ingress. The controller gets an address from addons.loadBalancer if that is enabled,
// and otherwise uses host ports.
func (v *validation) checkIngress(c *Cluster) {
	const field = "addons.ingress"
	ingress := c.Addons.Ingress
	balancer := c.Addons.LoadBalancer
	v.between(field+".replicas", ingress.Replicas, 1, 100)
	if !ingress.Enabled {
		// An explicit "enabled: false" may keep its settings. Without the field, the user probably forgot it.
		hasSettings := ingress.Address != "" || ingress.Replicas != 0 || len(ingress.ExtraArgs) > 0
		if hasSettings && !v.isSet(field+".enabled") {
			v.reject(field, "enabled: true as well", "the ingress controller is off by default")
		}
		return
	}

	v.checkCount(field+".extraArgs", len(ingress.ExtraArgs), maxIngressFlags)
	for _, name := range slices.Sorted(maps.Keys(ingress.ExtraArgs)) {
		if !traefikFlag().MatchString(name) {
			v.reject(join(field+".extraArgs", name), "a flag name without leading dashes, such as log.level",
				"%q is invalid", name)
		}
	}

	if !balancer.Enabled() {
		v.checkIngressOnHosts(c)
		return
	}

	switch a, err := netip.ParseAddr(ingress.Address); {
	case ingress.Address == "": // MetalLB chooses one
	case err != nil || a.Zone() != "":
		v.reject(field+".address", "an IP address from addons.loadBalancer.addresses", "%q is invalid", ingress.Address)
	case !balancer.Pool().Contains(a) && !v.hasProblem("addons.loadBalancer"):
		v.reject(field+".address", "an address from addons.loadBalancer.addresses", "%s is not in the pool", a)
	}
}

// checkIngressOnHosts validates an ingress controller that uses ports 80 and 443 of every worker. Host ports receive
// the traffic for all addresses of a host, including loopback and a virtual IP.
func (v *validation) checkIngressOnHosts(c *Cluster) {
	const why = "without addons.loadBalancer, the ingress controller runs on ports 80 and 443 of every worker"
	if ingress := c.Addons.Ingress; !v.hasProblem("addons.loadBalancer") {
		if ingress.Address != "" {
			v.reject("addons.ingress.address", "addons.loadBalancer.addresses, or no address", why)
		}
		if ingress.Replicas != 0 {
			v.reject("addons.ingress.replicas", "addons.loadBalancer.addresses, or no replicas", why)
		}
	}

	ingressHosts := c.workers()
	if len(ingressHosts) == 0 && !c.ControlPlane.Standalone { // the ingress controller runs on the control plane nodes
		ingressHosts = slices.DeleteFunc(slices.Clone(c.Hosts),
			func(h Host) bool { return !slices.Contains(h.Roles, ControlPlane) })
	}
	ingressHostHasRole := func(role Role) bool {
		return slices.ContainsFunc(ingressHosts, func(h Host) bool { return slices.Contains(h.Roles, role) })
	}
	rejectIngressPort := func(field string, port int, onIngressHost bool) {
		if onIngressHost && (port == 80 || port == 443) {
			v.reject(field, "another port, or addons.loadBalancer.addresses", "port %d is taken: %s", port, why)
		}
	}

	// The API port is in use on control plane hosts, and on every host with a load balancer: a local one, or one for
	// the virtual IP. The registry port is in use on registry hosts, and on the load balancers for the virtual IP.
	endpoint := c.Endpoint
	sharesVirtualIP := endpoint.Kind == KeepalivedEndpoint && ingressHostHasRole(endpoint.Keepalived.Role)
	hasLocalBalancer := len(ingressHosts) > 0 && (endpoint.Kind == LocalEndpoint || endpoint.Local)
	rejectIngressPort("apiServer.port", c.APIServer.Port,
		sharesVirtualIP || hasLocalBalancer || ingressHostHasRole(ControlPlane))
	rejectIngressPort("registry.port", c.Registry.Port,
		(c.HasRegistry() && sharesVirtualIP) || ingressHostHasRole(RegistryRole))
}

// checkCount reports whether a list or map is within its limit, and otherwise records a problem.
func (v *validation) checkCount(field string, entries, limit int) bool {
	if entries > limit {
		v.reject(field, fmt.Sprintf("at most %d", limit), "it has %d entries", entries)
	}
	return entries <= limit
}
