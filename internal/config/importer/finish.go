package importer

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/config/importer/upstream"
)

// finish runs the steps that are common to all formats. They turn the converted settings into a cluster that works,
// and note each choice.
func (c *conversion) finish() {
	c.assume("name=kubernetes", "the default; choose another with --name")
	if len(c.Versions) > 0 {
		c.assume("kubernetesVersion="+c.Versions[0], "the newest version that Kubewright supports")
	}

	c.finishHosts()
	c.fitEtcdMembers()
	c.finishEndpoint()
	c.keepKubeProxy()
	c.discardDisabled()
	c.maskCIDRs()
	c.removeClusterDNS()
	c.removeHostSpecific()
	c.removeObsolete()
	c.noteRequirements()
	c.noteFlags()
}

// finishEndpoint removes an endpoint that is one of the hosts. If the endpoint's port differs from the API
// server's, it sets endpoint.local, so that nodes bypass the endpoint.
func (c *conversion) finishEndpoint() {
	endpoint := c.file.at("endpoint")
	if h := c.hostAt(endpoint.at("address").String()); h != nil {
		if hasRole(h, "control-plane") && len(c.hostsWith("control-plane")) == 1 {
			endpoint.discard(NotNeeded, "the endpoint is the only control plane node, so it needs no load balancer")
		} else {
			endpoint.remove("the endpoint is one of the hosts, so each worker runs its own load balancer instead; " +
				"for one address that survives the loss of a host, set endpoint.kind: keepalived and an unused " +
				"endpoint.address")
		}
		return
	}

	port := endpoint.at("port")
	local := endpoint.at("local")
	apiPort := cmp.Or(c.file.at("apiServer.port").value, any(int64(6443)))
	if port.isSet() && port.value != apiPort && !local.isSet() {
		local.set("true")
		local.note = fmt.Sprintf("endpoint.local is true: only users connect to the load balancer, and each worker "+
			"runs its own, because port %v is not the API server port. To send nodes through it too, serve port %v "+
			"on it, and remove endpoint.port and endpoint.local.", port.value, apiPort)
	}
}

// keepKubeProxy enables kube-proxy again if Kubewright installs the network plugin, which does not replace it.
func (c *conversion) keepKubeProxy() {
	if !c.uses("none") {
		c.file.at("kubeProxy.disabled").remove("kube-proxy stays enabled, because Kubewright's " +
			c.file.at("network.plugin").String() + " does not replace it; to install a plugin that does, set " +
			"network.plugin: none and kubeProxy.disabled: true")
	}
}

// discardDisabled leaves out the settings of the components that are disabled.
func (c *conversion) discardDisabled() {
	for _, path := range []string{"kubeProxy", "audit", "backup", "addons.coreDNS", "addons.metricsServer"} {
		if section := c.file.at(path); section.at("disabled").isSet() {
			for _, setting := range section.kids {
				if setting.name != "disabled" {
					setting.discard(NotNeeded, isDisabled)
				}
			}
		}
	}
}

// maskCIDRs clears the host bits of the Pod and Service CIDRs, as Kubernetes does.
func (c *conversion) maskCIDRs() {
	for _, path := range []string{"network.podRanges", "network.serviceRanges"} {
		ranges := c.file.at(path)
		for _, cidr := range ranges.kids {
			if prefix, err := netip.ParsePrefix(cidr.String()); err == nil && prefix != prefix.Masked() {
				duplicate := ranges.byName[prefix.Masked().String()]
				cidr.value = prefix.Masked().String()
				// If the list already has the masked form, merge the two items.
				if duplicate != nil {
					duplicate.absorb(cidr)
				}
				c.note("%s has %s instead of %s: it is the same network, written without host bits.", path,
					prefix.Masked(), prefix)
			}
		}
	}
}

// removeClusterDNS leaves out the entries of kubelet.clusterDNS. The addresses of CoreDNS and of the node-local cache
// are implied, and nothing would answer at any other. Another address stays only if CoreDNS is disabled, because the
// user then installs a DNS server.
func (c *conversion) removeClusterDNS() {
	var coreDNS []string
	for _, r := range c.file.at("network.serviceRanges").kids {
		if p, err := netip.ParsePrefix(r.String()); err == nil {
			address := p.Addr()
			// CoreDNS has the tenth address of the Service CIDR.
			for range 10 {
				address = address.Next()
			}
			coreDNS = append(coreDNS, address.String())
		}
	}

	for _, server := range c.file.at("kubelet.clusterDNS").kids {
		switch {
		case slices.Contains(coreDNS, server.String()):
			server.discard(NotNeeded, sameByDefault)
		case server.value == c.file.at("addons.nodeLocalDNS.address").value:
			server.discard(NotNeeded, "implied by addons.nodeLocalDNS")
		case !c.file.at("addons.coreDNS.disabled").isSet():
			server.remove(clusterDNS)
		}
	}
}

// removeHostSpecific removes the settings that fit only one host, because the cluster file gives them to all hosts.
func (c *conversion) removeHostSpecific() {
	const oneHost = "the value belongs to one host, but the setting would apply to all hosts"
	for _, path := range []string{"apiServer.extraArgs.bind-address", "controllerManager.extraArgs.bind-address",
		"scheduler.extraArgs.bind-address", "kubeProxy.config.bindAddress"} {
		f := c.file.at(path)
		if address, err := netip.ParseAddr(f.String()); err == nil && !address.IsUnspecified() &&
			!address.IsLoopback() {
			f.remove(oneHost + ", which cannot listen on that address; to listen on all addresses, use 0.0.0.0")
		}
	}
	for _, path := range []string{"apiServer.extraArgs.peer-advertise-ip", "kubelet.config.providerID"} {
		c.file.at(path).remove(oneHost)
	}
}

// noteRequirements adds notes about what the new cluster needs from the user.
func (c *conversion) noteRequirements() {
	for _, requirement := range []struct{ path, value, note string }{
		{"network.plugin", "calico", "Calico needs a bundle from \"kubewright bundle pull --with calico\"."},
		{"network.plugin", "none", "With network.plugin none, install your network plugin once the cluster is " +
			"running. Nodes stay NotReady until then."},
		{"kubeProxy.disabled", "true", "kube-proxy is disabled: Services and the cluster DNS work only if your " +
			"network plugin replaces it."},
		{"addons.coreDNS.disabled", "true", "CoreDNS is disabled: Pods cannot resolve names until you install a " +
			"DNS server at the address in kubelet.clusterDNS, or else at the tenth address of the Service CIDR."},
		{"cloudProvider", "external", "cloudProvider is external: install your cloud controller manager once the " +
			"cluster is running. Nodes stay tainted until then."},
		{"addons.ingress.enabled", "true", "Traefik replaces ingress-nginx: check the class and the annotations of " +
			"each Ingress. It needs a bundle from \"kubewright bundle pull --with traefik\"."},
		{"addons.localStorage.enabled", "true", "Local storage needs a bundle from " +
			"\"kubewright bundle pull --with local-storage\". Existing volumes are not moved."},
		{"runtime.name", "docker", "Docker needs a bundle from \"kubewright bundle build --with docker\"."},
		{"runtime.name", "cri-o", "CRI-O needs a bundle from \"kubewright bundle build --with cri-o\"."},
		{"endpoint.kind", "external", "endpoint.address must be an external load balancer that you operate. If it " +
			"was a virtual IP on the hosts (kube-vip, keepalived), set endpoint.kind: keepalived."},
		{"endpoint.kind", "keepalived", "Kubewright runs keepalived for the virtual IP. The address must be unused, " +
			"but the old cluster may still hold it."},
	} {
		if setting := c.file.at(requirement.path); fmt.Sprint(setting.value) == requirement.value {
			setting.note = strings.TrimSpace(setting.note + " " + requirement.note)
		}
	}

	if c.choseCilium() {
		c.file.at("network.plugin").note = "" // apply installs this plugin
	}
	if !c.file.at("kubeProxy.mode").isSet() && !c.file.at("kubeProxy.disabled").isSet() {
		c.note("kube-proxy uses Kubewright's default mode, nftables, instead of iptables. In this mode NodePorts " +
			"are reachable only at a node's internal addresses; set kubeProxy.mode: iptables to keep the old " +
			"behaviour.")
	}
	if len(c.hosts()) > 0 && len(c.hostsWith("worker")) == 0 {
		c.note("No host has the role worker, so ordinary Pods cannot be scheduled. Add workers, or give that role " +
			"to the control plane hosts.")
	}
}

// noteFlags adds notes about the copied values that the importer cannot check.
func (c *conversion) noteFlags() {
	for _, p := range programs {
		for _, flag := range c.file.at(p.section + ".extraArgs").kids {
			path := p.section + ".extraArgs." + flag.name
			if strings.HasPrefix(flag.String(), "/") {
				flag.note = path + " refers to a path on the hosts: if it is a file, list it under files; if it is " +
					"a directory, list it in extraMounts."
			} else if flag.name == "runtime-config" || flag.name == "controllers" {
				flag.note = path + " was copied unchanged. Remove the entries that the version in " +
					"kubernetesVersion no longer has, or the program will not start."
			}
		}
	}

	c.file.at("kubelet.extraArgs.image-credential-provider-config").note = "The kubelet's credential provider and " +
		"its configuration must exist on every node."
	for _, name := range []string{"resolvConf", "imageCredentialProviderConfigPath"} {
		c.file.at("kubelet.config").child(name).note = "kubelet.config." + name + " refers to a file that must " +
			"exist on every node: list it under files if the hosts lack it."
	}
}

// programs maps the sections of the cluster file that have extraArgs to their programs.
var programs = []struct{ section, name string }{{"etcd", "etcd"}, {"apiServer", "kube-apiserver"},
	{"controllerManager", "kube-controller-manager"}, {"scheduler", "kube-scheduler"}}

// removeObsolete removes the flags and feature gates that would keep a program of the chosen version from starting.
func (c *conversion) removeObsolete() {
	minor := upstream.MinorOf(c.file.at("kubernetesVersion").String())
	versionKnown := minor.Has("kube-apiserver", "feature-gates") // every version has this flag
	if !versionKnown {
		c.note("Flags and feature gates were not checked against this Kubernetes version; " +
			"\"kubewright plan\" does that.")
		return
	}

	for _, program := range programs {
		removeObsoleteArgs(c.file.at(program.section+".extraArgs"), program.name, minor)
	}

	for _, section := range []string{"kubelet", "kubeProxy"} {
		for _, gate := range c.file.at(section + ".config.featureGates").kids {
			if problem := minor.GateProblem(upstream.KubernetesGates, gate.name,
				fmt.Sprint(gate.value)); problem != "" {
				gate.remove(problem)
			}
		}
	}
}

// removeObsoleteArgs removes the flags and feature gates in args that the given version of a program rejects.
func removeObsoleteArgs(args *field, program string, version upstream.Minor) {
	for _, flag := range args.kids {
		if problem := version.FlagProblem(program, flag.name); problem != "" {
			flag.remove(problem)
		}
	}

	gates := upstream.KubernetesGates
	if program == "etcd" {
		gates = upstream.EtcdGates
	}
	for _, gate := range args.child("feature-gates").kids {
		// A gate has the form NAME=VALUE, optionally with the component prefix "kube:".
		name, value, _ := strings.Cut(strings.TrimPrefix(gate.String(), "kube:"), "=")
		if problem := version.GateProblem(gates, strings.TrimSpace(name), strings.TrimSpace(value)); problem != "" {
			gate.remove(problem)
		}
	}
}
