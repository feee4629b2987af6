package importer

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
)

// Reasons that several formats share.
const (
	isFormat    = "it says what kind of file this is"
	fromBundle  = "binaries and images come from Kubewright's bundle; for a mirror, set registries[].mirrors"
	notAnAddon  = "Kubewright installs no such add-on: install it with Helm or kubectl once the cluster runs"
	noPSP       = "Kubernetes has no PodSecurityPolicy since v1.25: set apiServer.podSecurity"
	auditPolicy = "put the policy into a file beside the cluster file, and name it in audit.policy"
	clusterDNS  = "Pods get the address of CoreDNS, the tenth of the Service CIDR; for another server, set kubelet.clusterDNS"
	bastionKey  = "a bastion takes its key from ssh-agent or ~/.ssh/config"
	inlineKey   = "keys stay out of cluster files: put it into a file, and name that in ssh.key"
	mounts      = "a file that a flag names is mounted by itself: install it with files. List a directory in extraMounts"
	noEnv       = "components take no environment variables; use extraArgs, or runtime.proxy for image pulls"
	ownPaths    = "Kubewright chooses its own directories, users and ports for this"
	ownRollout  = "it steers the other tool's runs; Kubewright orders, drains and retries by itself"
	etcdFiles   = "the cluster file names files on your workstation for it: see the notes"
	forTheCloud = "give it to the cloud's controller manager, which you install"
	otherPlugin = "it is for another network plugin"
	noWireGuard = "Kubewright does not set up WireGuard: without it, traffic between Pods is not encrypted"
	byAddress   = "the network uses the interface of each host's internalAddresses: set these"
)

func cloudProvider() action {
	return choose(cases{"external": "cloudProvider=external"},
		"Kubernetes has no in-tree cloud providers any more: set cloudProvider: external and install the cloud's "+
			"controller manager")
}

func clusterName() action {
	return changed("name", func(name string) string {
		name = strings.ReplaceAll(dnsName(name), ".", "-")
		return strings.TrimRight(name[:min(len(name), 63)], "-")
	}, "expected a DNS label; use --name")
}

var versionForm = form(`^v?(1\.\d+)(\.\d+)?`)

// version carries a version over if Kubewright has it; otherwise the newest patch of its minor, if there is one.
func (c *conversion) version(f *field, n *node) {
	text, _ := n.text()
	if m := versionForm().FindStringSubmatch(text); m != nil {
		if exact := "v" + m[1] + m[2]; slices.Contains(c.Versions, exact) {
			f.at("kubernetesVersion").set(exact, n)
			return
		}
		sameMinor := func(v string) bool { return strings.HasPrefix(v, "v"+m[1]+".") }
		if i := slices.IndexFunc(c.Versions, sameMinor); i >= 0 {
			f.at("kubernetesVersion").set(c.Versions[i])
		}
	}
	n.refuse("Kubewright has other versions of Kubernetes (%s); check your workloads against kubernetesVersion",
		strings.Join(c.Versions, ", "))
}

// plugin carries the network plugin over.
func plugin(f *field, n *node) {
	const withPolicies, own = "network.plugin=flannel network.policy=true", "network.plugin=none"
	if slices.Contains([]string{"weave", "kuberouter", "kube-router"}, n.peek()) {
		f.say(withPolicies, n)
		n.refuse("Kubewright does not have this plugin: the file has flannel, with Calico for NetworkPolicies. " +
			"To install it yourself, set network.plugin: none")
		return
	}
	choose(cases{"flannel": "network.plugin=flannel", "calico": "network.plugin=calico", "canal": withPolicies,
		"none": own, "custom": own, "cni": own, "custom_cni": own, "cilium": own, "kube-ovn": own, "aci": own},
		"Kubewright does not have this plugin: choose network.plugin")(f, n)
}

// encapsulation is Calico's mode for a tunnel, as network.calico.encapsulation has it; empty if it is unknown.
func encapsulation(tunnel, mode string) string {
	if tunnel == "" {
		return ""
	}
	return cases{"Always": tunnel, "CrossSubnet": tunnel + "-cross-subnet", "Never": "none"}[mode]
}

// encapsulate sets the encapsulation that keys, which may be missing, mean together.
func encapsulate(f *field, kind string, from ...*node) {
	from = slices.DeleteFunc(from, (*node).empty)
	for _, n := range from {
		if _, ok := n.text(); !ok || kind == "" {
			n.refuse("it is no mode that the importer knows: set network.calico.encapsulation")
			kind = ""
		}
	}
	if len(from) > 0 && kind != "" {
		f.at("network.calico.encapsulation").set(kind, from...)
		return
	}
	for _, n := range from {
		n.explain(NotCarried, "set network.calico.encapsulation by hand")
	}
}

func (c *conversion) uses(plugin string) bool { return c.file.at("network.plugin").String() == plugin }

// assume writes defaults of the other tool ("path=value") that differ from Kubewright's, unless the source decides
// on the first of them.
func (c *conversion) assume(settings, why string) {
	path, _, _ := strings.Cut(settings, "=")
	if f := c.file.at(path); !f.stated() {
		c.file.say(settings)
		f.note = fmt.Sprintf("%s: %s.", strings.NewReplacer("=", " is ", " ", ", ").Replace(settings), why)
	}
}

// assumeCIDRs keeps the other tool's defaults: routes and firewalls may rely on them, and they cannot change later.
func (c *conversion) assumeCIDRs(pods, services string) {
	tool := cmp.Or(cases{"rke": "RKE", "k0sctl": "k0s"}[c.Format], c.Format)
	if pods != "" {
		c.assume("network.podRanges="+pods, tool+"'s default, kept in place of Kubewright's 10.244.0.0/16")
	}
	c.assume("network.serviceRanges="+services, tool+"'s default, kept in place of Kubewright's 10.96.0.0/16")
}

// externalEndpoint takes address[:port] of a load balancer.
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
	f.say("endpoint.kind=external", n)
}

// externalEtcd takes the endpoints. The other tools have the certificates inline or on hosts.
func externalEtcd(f *field, n *node) {
	if f.at("etcd.external.endpoints").take(n); f.at("etcd.external.endpoints").stated() {
		f.say("etcd.external.ca=etcd-ca.crt etcd.external.certificate=etcd-client.crt etcd.external.key=etcd-client.key")
		f.at("etcd.external").note = "Copy the CA, client certificate and key of the external etcd beside the cluster " +
			"file, as etcd-ca.crt, etcd-client.crt and etcd-client.key. If that etcd holds the old cluster, choose " +
			"another etcd.external.prefix: otherwise both clusters write to the same data."
	}
}

// registry is the entry for a registry, which may be given as a URL.
func registry(f *field, host string, from *node) *field {
	host, _, _ = strings.Cut(strings.TrimPrefix(strings.TrimPrefix(host, "https://"), "http://"), "/")
	r := f.at("registries").child(host)
	r.at("host").set(host, from)
	return r
}

// logins takes a list of registries with user and password. The password is left to an environment variable.
func logins(hostKey, userKey string) action {
	return func(f *field, n *node) {
		for _, item := range n.children() {
			host, ok := item.get(hostKey).text()
			if !ok {
				item.explain(NotCarried, "the registry's name is missing or not carried over: add it to registries")
				continue
			}
			r := registry(f, host, item.get(hostKey))
			apply(r, item, rule{userKey, to("credentials.username")},
				rule{"password", not("passwords stay out of cluster files: see the notes")},
				rule{"is_default", only("false", fromBundle)})
			if login := r.at("credentials"); login.stated() {
				variable := "REGISTRY_PASSWORD_" + strings.NewReplacer(".", "_", "-", "_").Replace(
					strings.ToUpper(dnsName(r.name)))
				login.at("passwordEnv").set(variable)
				login.note = fmt.Sprintf("Set %s to the registry's password when you run Kubewright.", variable)
			}
		}
	}
}

// finishSettings fills in what all formats leave open, and notes what the result needs.
func (c *conversion) finishSettings() {
	f := c.file
	f.at("name").set("kubernetes")
	if len(c.Versions) > 0 {
		c.assume("kubernetesVersion="+c.Versions[0], "the newest that Kubewright has")
	}
	// Nodes know the API by one port, so a load balancer with another one is for users only.
	port := f.at("endpoint.port")
	if port.stated() && port.value != cmp.Or(f.at("apiServer.port").value, any(int64(6443))) {
		f.say("endpoint.local=true")
	}
	const calico = "Calico needs a bundle from \"kubewright bundle build --with calico\"."
	for _, n := range []struct{ path, value, note string }{
		{"network.plugin", "calico", calico},
		{"network.policy", "true", calico},
		{"network.plugin", "none", "network.plugin is none: install your plugin once the cluster runs. Nodes are not " +
			"ready before that."},
		{"runtime.name", "docker", "Docker needs a bundle from \"kubewright bundle build --with docker\"."},
		{"runtime.name", "cri-o", "CRI-O needs a bundle from \"kubewright bundle build --with cri-o\"."},
		{"endpoint.kind", "external", "endpoint.address has to be a load balancer that you run. If it was a virtual " +
			"IP on the hosts (kube-vip, keepalived), set endpoint.kind: keepalived."},
		{"endpoint.kind", "keepalived", "The virtual IP has to be free: the old cluster may still hold it."},
	} {
		if at := f.at(n.path); fmt.Sprint(at.value) == n.value {
			at.note = strings.TrimSpace(at.note + " " + n.note)
		}
	}
	if !f.at("kubeProxy.mode").stated() && !f.at("kubeProxy.disabled").stated() {
		c.note("kube-proxy gets Kubewright's default mode, nftables, in place of iptables. NodePorts then answer only " +
			"at a node's internal addresses; kubeProxy.mode: iptables keeps the old way.")
	}
	for _, component := range []string{"etcd", "apiServer", "controllerManager", "scheduler"} {
		args := f.at(component + ".extraArgs")
		args.note = "Flags and feature gates are copied as they are. Check that kubernetesVersion still has them."
		for _, flag := range args.kids {
			if strings.HasPrefix(flag.String(), "/") {
				flag.note = fmt.Sprintf("%s.extraArgs.%s names a path on hosts: install a file with files, or "+
					"list a directory in extraMounts.", component, flag.name)
			}
		}
	}
}
