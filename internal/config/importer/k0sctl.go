package importer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/config/importer/upstream"
)

// k0sctl converts k0sctl.k0sproject.io/v1beta1. The k0s configuration is either embedded or a separate document in the
// same file.
func (c *conversion) k0sctl() {
	for _, doc := range c.roots {
		switch kind := strings.ToLower(doc.get("kind").peek()); {
		case kind == "clusterconfig" || (kind == "cluster" && apiGroup(doc) == "k0s.k0sproject.io"): // k0s itself
			c.k0sConfig(c.file, doc)
		case kind == "cluster" || kind == "": // k0sctl
			c.k0sHosts(doc.get("spec.hosts").children())
			apply(c.file, doc,
				rule{"apiVersion kind", notNeeded(isFormat)},
				rule{"metadata.name", clusterName()},
				rule{"metadata.user", notCarried("set the user name when you run \"kubewright kubeconfig\"")},
				rule{"spec.k0s.version", c.version},
				rule{"spec.k0s.config", c.k0sConfig},
				rule{"spec.options spec.k0s.dynamicConfig spec.k0s.versionChannel", notNeeded(ownRollout)})
		default:
			doc.explain(NotCarried, notAnAddon)
		}
	}

	if !c.listsHosts() && len(c.ControlPlanes) == 0 {
		c.note("A k0s configuration lists no hosts. Add them to the cluster file, or import again with " +
			"--control-plane, --worker and --user.")
	}
	c.assumeCIDRs(noPodCIDR, "10.96.0.0/12")
	c.assume("network.plugin=flannel network.policy=true", "replaces kube-router, the k0s default, which Kubewright does not support; it also enforces NetworkPolicies")
}

// k0sHosts converts the entries of spec.hosts. k0sctl sets kubelet flags for each host, so it also chooses the flags
// that become cluster-wide.
func (c *conversion) k0sHosts(entries []*node) {
	var hosts []*field
	var kubeletArgsByHost []*node
	for _, n := range entries {
		if n.get("reset").isTrue() || n.get("winRM") != nil {
			n.explain(NotCarried, "the host is skipped because it is marked for reset or runs Windows")
			continue
		}

		h := c.file.at("hosts").next()
		var kubeletArgs *node
		// untaint converts a flag that removes the control plane taint, which makes a host that runs a kubelet a worker
		// too. A plain controller runs a kubelet only with --enable-worker.
		untaint := func(h *field, flag *node) {
			runsKubelet := n.get("role").peek() != "controller" ||
				strings.Contains(n.get("installFlags").fingerprint(), "enable-worker")
			if flag.isTrue() && runsKubelet {
				h.setAll("roles=worker", flag)
			}
			flag.explain(NotNeeded, "the host's roles determine this taint")
		}

		apply(h, n, append(k0sHost(), rule{"noTaints", untaint}, rule{"installFlags", flags(
			rule{"no-taints", untaint},
			rule{"enable-worker", notNeeded("control plane hosts are registered as Nodes unless controlPlane.standalone is true")},
			rule{"labels", to("labels")},
			rule{"taints", taints},
			rule{"kubelet-extra-args", func(h *field, args *node) {
				nodeFlags()(h, args) // converts the per-host flags; the others are chosen after the loop
				kubeletArgs = args
			}},
			rule{"enable-cloud-provider", func(_ *field, n *node) { either("cloudProvider=external", "")(c.file, n) }},
			rule{"disable-components", func(_ *field, n *node) { k0sDisabled(c.file, n) }},
			rule{"debug verbose force", notNeeded(ownRollout)},
			rule{"profile", notCarried(k0sProfiles)},
			rule{"kubelet-root-dir", notCarried(hostRoot)},
			rule{"data-dir", notCarried(ownPaths)})})...)

		if n.get("role").peek() == "controller" {
			c.note("k0s controllers have no Node objects. In the imported cluster they are tainted Nodes, so that " +
				"API servers can reach webhooks without konnectivity; controlPlane.standalone is closer to the " +
				"k0s behaviour.")
		}
		hosts = append(hosts, h)
		kubeletArgsByHost = append(kubeletArgsByHost, withoutNodeFlags(kubeletArgs))
	}

	// The remaining kubelet flags are cluster-wide in the cluster file, so the most common set of flags wins.
	if !slices.ContainsFunc(kubeletArgsByHost, func(n *node) bool { return n != nil }) {
		return
	}
	refuseFlags := func(args *node, why string) {
		for _, flag := range args.kids {
			flag.refuse("%s", why)
		}
	}
	for _, args := range c.chooseClusterWide(hosts, kubeletArgsByHost, refuseFlags) {
		kubeletFlags()(c.file, args)
	}
}

// withoutNodeFlags returns the kubelet flags that are not specific to one host, or nil if there are none.
func withoutNodeFlags(args *node) *node {
	var common []*node
	for _, item := range args.children() {
		if item.get(perNode) == nil {
			common = append(common, item.children()...)
		}
	}
	if common == nil {
		return nil
	}
	return &node{name: args.name, kind: mapping, kids: common}
}

const k0sProfiles = "all kubelets share one configuration: put the settings that all of them need in kubelet.config"

// k0sHost returns the rules for one entry of spec.hosts, except for noTaints and installFlags.
func k0sHost() []rule {
	return []rule{
		// A controller+worker has the control plane taint unless noTaints is set.
		{"role", choose(cases{"controller": "roles=control-plane", "controller+worker": "roles=control-plane",
			"single": "roles=control-plane roles=worker", "worker": "roles=worker"},
			"expected controller, controller+worker, single or worker")},
		{"hostname", hostName},
		{"privateAddress", internalAddresses},
		{"privateInterface", notCarried(byAddress)},
		{"ssh.address openSSH.address", to("address")},
		{"ssh.user openSSH.user", to("ssh.user")},
		{"ssh.port openSSH.port", to("ssh.port")},
		{"ssh.keyPath openSSH.keyPath", to("ssh.key")},
		{"ssh.bastion", bastionSection},
		{"ssh openSSH", notCarried("Kubewright reads SSH options from ~/.ssh/config, and host keys from known_hosts")},
		{"localhost", notCarried("Kubewright connects to all hosts over SSH: give this host an address")},
		{"files", notCarried("list them under files, which are copied to hosts by role")},
		{"hooks", notCarried(noHooks)},
		{"environment", notCarried(noEnv)},
		{"kubeletRootDir", notCarried(hostRoot)},
		{"dataDir", notCarried(ownPaths)},
		{"uploadBinary useExistingK0s k0sBinaryPath k0sDownloadURL k0sInstallPath", notNeeded(fromBundle)},
		{"os reset", notNeeded(ownRollout)},
	}
}

func k0sDisabled(f *field, n *node) {
	for _, component := range n.items() {
		choose(cases{"kube-proxy": "kubeProxy.disabled=true", "coredns": "addons.coreDNS.disabled=true",
			"metrics-server": "addons.metricsServer.disabled=true", "konnectivity-server": "",
			"helm": "", "autopilot": ""},
			"this component cannot be disabled in Kubewright")(f, component)
	}
}

// k0sConfig converts a k0s ClusterConfig document into the cluster file f.
func (c *conversion) k0sConfig(f *field, doc *node) {
	apply(f, doc, rule{"apiVersion kind metadata", notNeeded(isFormat)}, rule{"spec", in([]rule{
		{"network", c.k0sNetwork},
		{"api.externalAddress", func(f *field, n *node) {
			// The rule for network, above, has already set the endpoint if there is a virtual IP.
			if f.at("endpoint").isSet() {
				to("endpoint.address")(f, n)
			} else {
				externalEndpoint(f, n)
			}
		}},
		{"api.sans", subjectNames},
		{"api.port", to("apiServer.port")},
		{"api.extraArgs", apiServerFlags()},
		{"api.address storage.etcd.peerAddress", func(_ *field, n *node) {
			if c.hostAt(n.peek()) != nil {
				n.explain(NotNeeded, "each host uses its own address")
			}
			n.explain(NotCarried, byAddress) // applies only if no reason was recorded above
		}},
		{"api.ca.expiresAfter", to("certificates.authorityValidity")},
		{"api.ca.certificatesExpireAfter", to("certificates.validity")},
		{"storage.etcd.ca.*", unlessDefault("87600h0m0s 8760h0m0s 87600h 8760h",
			notCarried("certificates.validity and certificates.authorityValidity also apply to etcd"))},
		{"controllerManager.extraArgs", controllerManagerFlags()},
		{"scheduler.extraArgs", extraArgs("scheduler")},
		{"storage.type", only("etcd", "Kubewright supports only etcd as the datastore")},
		{"storage.kine", func(_ *field, n *node) {
			if doc.get("spec.storage.type").peek() == "etcd" {
				n.explain(NotNeeded, isDisabled)
			}
			n.explain(NotCarried, "Kubewright supports only etcd as the datastore")
		}},
		{"storage.etcd.extraArgs", etcdFlags()},
		{"storage.etcd.externalCluster.endpoints", externalEtcd},
		{"storage.etcd.externalCluster.etcdPrefix", transformed("etcd.external.prefix",
			func(prefix string) string { return "/" + strings.Trim(prefix, "/") }, "")},
		{"storage.etcd.externalCluster.*File", notCarried(etcdFiles)},
		{"workerProfiles", notCarried(k0sProfiles)},
		{"featureGates", k0sFeatureGates},
		{"extensions.helm.concurrencyLevel", notNeeded(ownRollout)},
		{"extensions.storage.type", unlessDefault("external_storage", notCarried(otherStorage))},
		{"images.default_pull_policy", unlessDefault("IfNotPresent", notCarried(fromBundle))},
		{"podSecurityPolicy.defaultPolicy", unlessDefault("00-k0s-privileged", notCarried(upstream.NoPSP))},
		{"extensions", notCarried(notAnAddon)},
		{"images", notCarried(fromBundle)},
		{"podSecurityPolicy", notCarried(upstream.NoPSP)},
		{"api.k0sApiPort installConfig konnectivity telemetry",
			notNeeded("it configures a k0s component that Kubewright does not use")},
	}...)})
}

// k0sFeatureGates converts a list of gates. A gate without components applies to all of them.
func k0sFeatureGates(f *field, n *node) {
	sectionOf := cases{"kube-apiserver": "apiServer", "kube-controller-manager": "controllerManager",
		"kube-scheduler": "scheduler", "kubelet": "kubelet", "kube-proxy": "kubeProxy"}
	for _, gate := range n.children() {
		from := gate.find("name enabled") // the source keys that the report lists as carried over
		sections := gateSections
		if components := gate.get("components").items(); len(components) > 0 {
			sections = nil
			for _, component := range components {
				if section := sectionOf[component.peek()]; section != "" {
					from = append(from, component)
					sections = append(sections, section)
				}
			}
		}
		enabled := cmp.Or(gate.get("enabled"), &node{raw: "false"}) // a gate without this key is off
		featureGate(f, gate.get("name").peek(), enabled, sections, from...)
	}
}

// k0sNetwork converts spec.network of a k0s configuration.
func (c *conversion) k0sNetwork(f *field, n *node) {
	apply(f, n, []rule{
		{"provider", plugin},
		{"podCIDR", to("network.podRanges")},
		{"serviceCIDR", to("network.serviceRanges")},
		{"clusterDomain", to("network.dnsDomain")},
		{"dualStack", ifEnabled(func(f *field, n *node) {
			c.assume("network.podRanges=10.244.0.0/16", "the default in both k0s and Kubewright")
			c.assumeCIDRs(noPodCIDR, "10.96.0.0/12")
			c.assume("network.nodeMaskIPv6=117", "Kubewright's default, 64, does not fit a small Pod CIDR such as a /108")
			apply(f, n, rule{"IPv6podCIDR", to("network.podRanges")},
				rule{"IPv6serviceCIDR", to("network.serviceRanges")},
				rule{"enabled", notNeeded("implied by having both IPv4 and IPv6 CIDRs")})
		})},
		{"kubeProxy", in(
			rule{"disabled", either("kubeProxy.disabled=true", "")},
			rule{"mode", to("kubeProxy.mode")},
			rule{"extraArgs", kubeProxyFlags()},
			rule{"*", config("kubeProxy")})},
		{"kuberouter", func(f *field, n *node) {
			if c.uses("calico") || c.uses("none") {
				n.explain(NotNeeded, otherPlugin)
				return
			}
			unsupported := notCarried("it configures kube-router, which Kubewright does not support")
			apply(f, n, rule{"autoMTU hairpin metricsPort", unlessDefault("true Enabled 8080", unsupported)},
				rule{"mtu", unlessZero(to("network.mtu"))})
			unsupported(f, n)
		}},
		{"calico", func(f *field, n *node) {
			if !c.uses("calico") {
				n.explain(NotNeeded, otherPlugin)
				return
			}
			mode := n.get("mode")
			overlay := n.get("overlay")
			tunnel := cases{"": "vxlan", "vxlan": "vxlan", "bird": "ipip", "ipip": "ipip"}[mode.peek()]
			encapsulate(f, encapsulation(tunnel, cmp.Or(overlay.peek(), "Always")), mode, overlay)
			apply(f, n, rule{"mtu", unlessZero(to("network.mtu"))},
				rule{"ipAutodetectionMethod", notCarried(byAddress)},
				rule{"flexVolumeDriverPath", notNeeded(ownPaths)},
				rule{"wireguard", only("false", noWireGuard)})
		}},
		{"nodeLocalLoadBalancing", notNeeded(localBalancers)},
		{"controlPlaneLoadBalancing", ifEnabled(k0sVirtualIP)},
	}...)
}

// k0sVirtualIP converts the first virtual IP, because Kubewright supports only one.
func k0sVirtualIP(f *field, n *node) {
	n.explain(NotCarried, "Kubewright configures keepalived itself, with one virtual IP: see endpoint.keepalived")
	for _, instance := range n.get("keepalived.vrrpInstances").children() {
		for _, ip := range instance.get("virtualIPs").items() {
			if text, ok := ip.text(); ok {
				address, _, _ := strings.Cut(text, "/")
				f.at("endpoint.address").set(address, ip)
				f.setAll("endpoint.kind=keepalived", n.get("enabled"))
				apply(f, n, rule{"type", only("keepalived", "Kubewright supports only keepalived")})
				apply(f, instance, rule{"virtualRouterID", to("endpoint.keepalived.routerID")})
				return
			}
		}
	}
}
