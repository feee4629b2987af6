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
	notAnAddon  = "Kubewright does not install this add-on: list it under charts or manifests"
	auditPolicy = "save the policy to a file next to the cluster file and set its path in audit.policy"
	clusterDNS  = "Pods use CoreDNS at the tenth address of the Service CIDR; to move it, set " +
		"addons.coreDNS.serviceAddress; to use another DNS server, set kubelet.clusterDNS"
	hostRoot    = "set kubelet.rootDir, in a pool if it differs between hosts"
	bastionKey  = "the key for a bastion comes from ssh-agent or ~/.ssh/config"
	inlineKey   = "private keys are not stored in cluster files: save the key to a file and set its path in ssh.key"
	mounts      = "files named in flags are mounted automatically: list them under files. List directories in extraMounts"
	noEnv       = "components do not accept environment variables; use extraArgs, or runtime.proxy for image pulls"
	ownPaths    = "Kubewright uses its own directories, users and ports for this"
	ownRollout  = "it controls how the other tool runs; Kubewright handles ordering, draining and retries automatically"
	etcdFiles   = "copy these next to the cluster file, and set their paths in etcd.external"
	forTheCloud = "configure this in the cloud controller manager that you install"
	otherPlugin = "it applies to a different network plugin"
	noWireGuard = "Kubewright encrypts Pod traffic only with flannel: see network.flannel.backend"
	byAddress   = "the network interface is chosen by each host's internalAddresses: set those instead"
	ownPlugin   = "configure this in the network plugin that you install"
	noHooks     = "Kubewright does not run hook commands on hosts"
	renewal     = "hosts renew their certificates automatically"
	sshPassword = "SSH logins need a key; \"kubewright authorize\" uses the password to install one"

	localBalancers  = "each worker runs a local load balancer unless endpoint.kind is set"
	auditByDefault  = "Kubewright writes an audit log unless audit.disabled is true"
	calicoResources = "Kubewright configures Calico through network.calico; apply other settings as Calico resources"
)

// runtimes maps the names of container runtimes to settings.
var runtimes = cases{"containerd": "runtime.name=containerd", "crio": "runtime.name=cri-o",
	"cri-o": "runtime.name=cri-o", "docker": "runtime.name=docker"}

// subjectNames converts the additional names for the API server's certificate.
func subjectNames(f *field, n *node) {
	for _, name := range n.items() {
		if !name.empty() {
			transformed("apiServer.extraSANs", strings.ToLower, "expected a name")(f, name)
		}
	}
}

// timeServers converts NTP servers, which may be followed by options or be hosts of the cluster.
func (c *conversion) timeServers(f *field, n *node) {
	isHost := map[string]bool{}
	for _, h := range c.hosts() {
		isHost[h.at("name").String()] = true
	}
	for _, item := range n.items() {
		text, _ := item.text()
		if server, _, _ := strings.Cut(text, " "); server != "" && isHost[nodeName(server)] && !isIP(server) {
			f.at("timeSync.serverHosts").set(nodeName(server), item)
		} else if server != "" {
			f.at("timeSync.servers").set(server, item)
		}
	}
}

func cloudProvider() action {
	return choose(cases{"external": "cloudProvider=external"},
		"in-tree cloud providers were removed from Kubernetes: set cloudProvider: external and install the cloud controller manager")
}

func clusterName() action {
	carry := transformed("name", func(name string) string {
		name = strings.ReplaceAll(dnsName(name), ".", "-")
		return strings.TrimRight(name[:min(len(name), 63)], "-")
	}, "expected a DNS label; use --name")
	return func(f *field, n *node) {
		if carry(f, n); !n.refused && f.at("name").String() != n.peek() {
			f.at("name").note = "The cluster's name was changed to a valid DNS label."
		}
	}
}

var (
	// versionPattern matches a version, or a kubeadm label for a minor version such as stable-1.36.
	versionPattern = lazyRegexp(`^(?:v|(?:[a-z-]+/)?(?:stable|latest)-|[a-z-]+/v)?(1\.\d+)(\.\d+)?`)
	newestLabel    = lazyRegexp(`^([a-z-]+/)?(stable|latest)(-1)?$`)
)

// version carries the Kubernetes version over if Kubewright supports it. Otherwise it selects the newest supported
// patch of the same minor version, if there is one. A version that the source names exactly and that had to be replaced
// is reported as not carried over.
func (c *conversion) version(f *field, n *node) {
	text, _ := n.text()
	version := f.at("kubernetesVersion")
	if strings.Contains(text, "k3s") {
		c.note("The source installs K3s; Kubewright installs upstream Kubernetes.")
	}

	var minor, patch string // such as "v1.36" and ".2"; empty if the source does not name them
	if m := versionPattern().FindStringSubmatch(text); m != nil {
		minor = "v" + m[1]
		patch = m[2]
	}
	if minor != "" && slices.Contains(c.Versions, minor+patch) {
		version.set(minor+patch, n)
		return
	}

	// c.Versions starts with the newest version. A label such as "latest" matches any of them.
	i := slices.IndexFunc(c.Versions, func(v string) bool {
		return newestLabel().MatchString(text) || (minor != "" && strings.HasPrefix(v, minor+"."))
	})
	if i >= 0 {
		version.set(c.Versions[i], n)
		version.note = "kubernetesVersion is " + c.Versions[i] + ": the newest supported patch of the source's version."
		if patch == "" {
			return // the source names no patch, so nothing was replaced
		}
	}
	n.refuse("Kubewright does not support this Kubernetes version (supported: %s); check that your workloads run "+
		"on the version in kubernetesVersion", strings.Join(c.Versions, ", "))
}

// plugin converts the name of the network plugin. Most plugins that Kubewright does not install become network.plugin:
// none, so that the user installs them; Weave and kube-router are replaced.
func plugin(f *field, n *node) {
	const withPolicies, userInstalled = "network.plugin=flannel network.policy=true", "network.plugin=none"
	if slices.Contains([]string{"weave", "kuberouter", "kube-router"}, n.peek()) {
		f.setAll(withPolicies, n)
		n.refuse("Kubewright does not support this network plugin: the cluster file uses flannel, and enforces " +
			"NetworkPolicies. To install the plugin yourself, set network.plugin: none")
		return
	}

	choose(cases{"flannel": "network.plugin=flannel", "calico": "network.plugin=calico", "canal": withPolicies,
		"none": userInstalled, "custom": userInstalled, "cni": userInstalled, "custom_cni": userInstalled,
		"cilium": userInstalled, "kube-ovn": userInstalled, "aci": userInstalled,
		"kubeovn": userInstalled, "hybridnet": userInstalled, "macvlan": userInstalled},
		"Kubewright does not support this network plugin: set network.plugin")(f, n)
	if n.peek() == "canal" {
		f.at("network.plugin").note = "Canal became flannel with network.policy, which enforces NetworkPolicies, " +
			"but not Calico's own kinds of policies."
	}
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

	// kind is empty by now if any of the keys was unusable.
	if len(from) > 0 && kind != "" {
		f.at("network.calico.encapsulation").set(kind, from...)
		return
	}

	for _, n := range from {
		n.explain(NotCarried, "set network.calico.encapsulation manually")
	}
}

// calicoTunnel converts Calico's IP-in-IP and VXLAN modes. Either may be nil, and then has the given default.
func calicoTunnel(f *field, ipip, vxlan *node, ipipDefault, vxlanDefault string) {
	if ipip.empty() && cmp.Or(vxlan.peek(), "Never") != "Never" {
		ipipDefault = "Never"
	}
	if mode := cmp.Or(ipip.peek(), ipipDefault); mode == "Never" {
		encapsulate(f, encapsulation("vxlan", cmp.Or(vxlan.peek(), vxlanDefault)), ipip, vxlan)
	} else {
		encapsulate(f, encapsulation("ipip", mode), ipip)
		only("never", "IP-in-IP is also enabled, and Calico can use only one of the two")(f, vxlan)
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

// noPodCIDR tells assumeCIDRs that the source tool has no default Pod CIDR, or the same one as Kubewright.
const noPodCIDR = ""

// assumeCIDRs keeps the source tool's default CIDRs, because routes and firewalls may rely on them and they cannot be
// changed later.
func (c *conversion) assumeCIDRs(pods, services string) {
	tool := cmp.Or(cases{"rke": "RKE", "k0sctl": "k0s", "kubekey": "KubeKey"}[c.Format], c.Format)
	if pods != noPodCIDR {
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

// endpointPort converts the port of an external load balancer, after its address.
func endpointPort(f *field, n *node) {
	if f.at("endpoint.address").isSet() {
		f.at("endpoint.port").take(n)
	} else {
		n.refuse("the load balancer's address was not carried over: set endpoint.kind, address and port")
	}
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
