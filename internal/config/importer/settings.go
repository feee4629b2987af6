package importer

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
)

// Report reasons that are shared by several source formats.
const (
	isFormat    = "it only identifies the file format"
	fromBundle  = "binaries and images come from the Kubewright bundle; to use a mirror, set registries[].mirrors"
	notAnAddon  = "Kubewright does not install this add-on: install it with Helm or kubectl once the cluster is running"
	noPSP       = "PodSecurityPolicy was removed in Kubernetes v1.25: set apiServer.podSecurity"
	auditPolicy = "save the policy to a file next to the cluster file and set its path in audit.policy"
	clusterDNS  = "Pods use CoreDNS at the tenth address of the Service CIDR; to use another DNS server, set kubelet.clusterDNS"
	bastionKey  = "the key for a bastion comes from ssh-agent or ~/.ssh/config"
	inlineKey   = "private keys are not stored in cluster files: save the key to a file and set its path in ssh.key"
	mounts      = "files named in flags are mounted automatically: list them under files. List directories in extraMounts"
	noEnv       = "components do not accept environment variables; use extraArgs, or runtime.proxy for image pulls"
	ownPaths    = "Kubewright uses its own directories, users and ports for this"
	ownRollout  = "it controls how the other tool runs; Kubewright handles ordering, draining and retries automatically"
	etcdFiles   = "the cluster file expects these as files on your workstation: see the notes"
	forTheCloud = "configure this in the cloud controller manager that you install"
	otherPlugin = "it applies to a different network plugin"
	noWireGuard = "Kubewright does not set up WireGuard, so traffic between Pods is not encrypted"
	byAddress   = "the network interface is chosen by each host's internalAddresses: set those instead"
)

func cloudProvider() action {
	return choose(cases{"external": "cloudProvider=external"},
		"in-tree cloud providers were removed from Kubernetes: set cloudProvider: external and install the cloud controller manager")
}

func clusterName() action {
	return transformed("name", func(name string) string {
		name = strings.ReplaceAll(dnsName(name), ".", "-")
		return strings.TrimRight(name[:min(len(name), 63)], "-")
	}, "expected a DNS label; use --name")
}

var versionPattern = lazyRegexp(`^v?(1\.\d+)(\.\d+)?`)

// version carries the Kubernetes version over if Kubewright supports it. Otherwise it selects the newest supported
// patch of the same minor version, if there is one.
func (c *conversion) version(f *field, n *node) {
	text, _ := n.text()
	if m := versionPattern().FindStringSubmatch(text); m != nil {
		if exact := "v" + m[1] + m[2]; slices.Contains(c.Versions, exact) {
			f.at("kubernetesVersion").set(exact, n)
			return
		}
		sameMinor := func(v string) bool { return strings.HasPrefix(v, "v"+m[1]+".") }
		if i := slices.IndexFunc(c.Versions, sameMinor); i >= 0 {
			f.at("kubernetesVersion").set(c.Versions[i])
		}
	}
	n.refuse("Kubewright does not support this Kubernetes version (supported: %s); check that your workloads run "+
		"on the version in kubernetesVersion",
		strings.Join(c.Versions, ", "))
}

// plugin carries the network plugin over.
func plugin(f *field, n *node) {
	const withPolicies, own = "network.plugin=flannel network.policy=true", "network.plugin=none"
	if slices.Contains([]string{"weave", "kuberouter", "kube-router"}, n.peek()) {
		f.setAll(withPolicies, n)
		n.refuse("Kubewright does not support this network plugin: the cluster file uses flannel, with Calico for " +
			"NetworkPolicies. To install the plugin yourself, set network.plugin: none")
		return
	}
	choose(cases{"flannel": "network.plugin=flannel", "calico": "network.plugin=calico", "canal": withPolicies,
		"none": own, "custom": own, "cni": own, "custom_cni": own, "cilium": own, "kube-ovn": own, "aci": own},
		"Kubewright does not support this network plugin: set network.plugin")(f, n)
}

// encapsulation returns the value of network.calico.encapsulation for a Calico tunnel type and mode, or "" if the
// combination is unknown.
func encapsulation(tunnel, mode string) string {
	if tunnel == "" {
		return ""
	}
	return cases{"Always": tunnel, "CrossSubnet": tunnel + "-cross-subnet", "Never": "none"}[mode]
}

// encapsulate sets network.calico.encapsulation to kind, which was derived from the source keys in from. Some of those
// may be nil.
func encapsulate(f *field, kind string, from ...*node) {
	from = slices.DeleteFunc(from, (*node).empty)
	for _, n := range from {
		if _, ok := n.text(); !ok || kind == "" {
			n.refuse("unknown encapsulation mode: set network.calico.encapsulation")
			kind = ""
		}
	}
	if len(from) > 0 && kind != "" {
		f.at("network.calico.encapsulation").set(kind, from...)
		return
	}
	for _, n := range from {
		n.explain(NotCarried, "set network.calico.encapsulation manually")
	}
}

func (c *conversion) uses(plugin string) bool { return c.file.at("network.plugin").String() == plugin }

// assume writes the source tool's defaults ("path=value") where they differ from Kubewright's, unless the first path is
// already set.
func (c *conversion) assume(settings, why string) {
	path, _, _ := strings.Cut(settings, "=")
	if f := c.file.at(path); !f.isSet() {
		c.file.setAll(settings)
		f.note = fmt.Sprintf("%s: %s.", strings.NewReplacer("=", " is ", " ", ", ").Replace(settings), why)
	}
}

// assumeCIDRs keeps the source tool's default CIDRs, because routes and firewalls may rely on them and they cannot be
// changed later.
func (c *conversion) assumeCIDRs(pods, services string) {
	tool := cmp.Or(cases{"rke": "RKE", "k0sctl": "k0s"}[c.Format], c.Format)
	if pods != "" {
		c.assume("network.podRanges="+pods, tool+"'s default, kept instead of Kubewright's 10.244.0.0/16")
	}
	c.assume("network.serviceRanges="+services, tool+"'s default, kept instead of Kubewright's 10.96.0.0/16")
}

// externalEndpoint converts the address[:port] of an external load balancer.
func externalEndpoint(f *field, n *node) {
	text, ok := n.text()
	if !ok {
		return
	}
	if address, port, err := net.SplitHostPort(text); err == nil {
		text = address
		f.at("endpoint.port").set(port, n)
	}
	f.at("endpoint.address").set(strings.ToLower(text), n)
	f.setAll("endpoint.kind=external", n)
}

// externalEtcd converts the endpoints of an external etcd. It writes placeholder paths for the certificates, because
// the source tools keep them inline or on hosts.
func externalEtcd(f *field, n *node) {
	if f.at("etcd.external.endpoints").take(n); f.at("etcd.external.endpoints").isSet() {
		f.setAll("etcd.external.ca=etcd-ca.crt etcd.external.certificate=etcd-client.crt etcd.external.key=etcd-client.key")
		f.at("etcd.external").note = "Copy the CA certificate, client certificate and client key of the external " +
			"etcd next to the cluster file, as etcd-ca.crt, etcd-client.crt and etcd-client.key. If that etcd " +
			"still stores the old cluster, choose a different etcd.external.prefix; otherwise both clusters will " +
			"write to the same data."
	}
}

// registry returns the registries entry for host, which may be given as a URL.
func registry(f *field, host string, from *node) *field {
	host, _, _ = strings.Cut(strings.TrimPrefix(strings.TrimPrefix(host, "https://"), "http://"), "/")
	r := f.at("registries").child(host)
	r.at("host").set(host, from)
	return r
}

// logins returns an action that converts a list of registry credentials. Passwords are not copied; the cluster file
// refers to an environment variable instead.
func logins(hostKey, userKey string) action {
	return func(f *field, n *node) {
		for _, item := range n.children() {
			host, ok := item.get(hostKey).text()
			if !ok {
				item.explain(NotCarried, "the registry name is missing or was not carried over: add the registry to registries")
				continue
			}
			r := registry(f, host, item.get(hostKey))
			apply(r, item, rule{userKey, to("credentials.username")},
				rule{"password", notCarried("passwords are never copied to the cluster file: see the notes")},
				rule{"is_default", only("false", fromBundle)})
			if login := r.at("credentials"); login.isSet() {
				variable := "REGISTRY_PASSWORD_" + strings.NewReplacer(".", "_", "-", "_").Replace(
					strings.ToUpper(dnsName(r.name)))
				login.at("passwordEnv").set(variable)
				login.note = fmt.Sprintf("Set the environment variable %s to the registry's password when you run Kubewright.", variable)
			}
		}
	}
}

// finishSettings fills in defaults that are common to all formats, and adds notes about what the new cluster requires.
func (c *conversion) finishSettings() {
	f := c.file
	f.at("name").set("kubernetes")
	if len(c.Versions) > 0 {
		c.assume("kubernetesVersion="+c.Versions[0], "the newest version that Kubewright supports")
	}
	// Nodes use a single port for the API server, so a load balancer on a different port can serve only users. The
	// nodes then need local load balancers.
	port := f.at("endpoint.port")
	if port.isSet() && port.value != cmp.Or(f.at("apiServer.port").value, any(int64(6443))) {
		f.setAll("endpoint.local=true")
	}
	const calico = "Calico needs a bundle from \"kubewright bundle pull --with calico\"."
	for _, n := range []struct{ path, value, note string }{
		{"network.plugin", "calico", calico},
		{"network.policy", "true", calico},
		{"network.plugin", "none", "network.plugin is none: install your network plugin once the cluster is " +
			"running. Nodes stay NotReady until then."},
		{"runtime.name", "docker", "Docker needs a bundle from \"kubewright bundle build --with docker\"."},
		{"runtime.name", "cri-o", "CRI-O needs a bundle from \"kubewright bundle build --with cri-o\"."},
		{"endpoint.kind", "external", "endpoint.address must be an external load balancer that you operate. If it " +
			"was a virtual IP on the hosts (kube-vip, keepalived), set endpoint.kind: keepalived."},
		{"endpoint.kind", "keepalived", "The virtual IP must be unused, but the old cluster may still hold it."},
	} {
		if at := f.at(n.path); fmt.Sprint(at.value) == n.value {
			at.note = strings.TrimSpace(at.note + " " + n.note)
		}
	}
	if !f.at("kubeProxy.mode").isSet() && !f.at("kubeProxy.disabled").isSet() {
		c.note("kube-proxy uses Kubewright's default mode, nftables, instead of iptables. In this mode NodePorts " +
			"are reachable only at a node's internal addresses; set kubeProxy.mode: iptables to keep the old " +
			"behaviour.")
	}
	for _, component := range []string{"etcd", "apiServer", "controllerManager", "scheduler"} {
		args := f.at(component + ".extraArgs")
		args.note = "Flags and feature gates were copied unchanged. Check that the version in kubernetesVersion still supports them."
		for _, flag := range args.kids {
			if strings.HasPrefix(flag.String(), "/") {
				flag.note = fmt.Sprintf("%s.extraArgs.%s refers to a path on the hosts: if it is a file, list it "+
					"under files; if it is a directory, list it in extraMounts.", component, flag.name)
			}
		}
	}
}
