package importer

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/config/draft"
)

// kubeadm converts kubeadm.k8s.io/v1beta2 to v1beta4 documents, and the kubelet and kube-proxy configurations.
func (c *conversion) kubeadm() {
	for _, doc := range c.roots {
		switch kind := doc.get("kind").peek(); kind {
		case "ClusterConfiguration":
			apply(c.file, doc, c.kubeadmCluster()...)
		case "InitConfiguration", "JoinConfiguration":
			c.kubeadmHost(doc, kind == "InitConfiguration" || doc.get("controlPlane") != nil)
			apply(c.file, doc, kubeadmNode()...)
		case "KubeletConfiguration":
			kubeletConfiguration()(c.file, doc)
		case "KubeProxyConfiguration":
			kubeProxyConfiguration()(c.file, doc)
		case "MasterConfiguration", "NodeConfiguration":
			c.leadingNotes = append(c.leadingNotes, "Nothing of the "+kind+" was imported, because it is from kubeadm "+
				"1.11 or older. Only kubeadm.k8s.io/v1beta2 to v1beta4 can be read.")
			doc.explain(NotCarried, "this version of kubeadm's configuration cannot be read")
		default:
			doc.explain(NotCarried, "documents of this kind have no equivalent in a cluster file")
		}
	}

	c.assumeCIDRs(noPodCIDR, "10.96.0.0/12")
	c.assume("network.podRanges=10.244.0.0/16", "Kubewright's default; kubeadm has none")
	if c.file.at("kubeProxy.disabled").isSet() {
		c.assume("network.plugin=none", "the source disables kube-proxy, so its network plugin, such as Cilium, "+
			"replaced it. To use flannel or calico instead, also remove kubeProxy.disabled")
	}

	c.assume("network.plugin=flannel", "Kubewright's default, which enforces NetworkPolicies; kubeadm "+
		"installs no network plugin. You can also choose calico, or none to install your own")
	if len(c.ControlPlanes) == 0 {
		c.note("A kubeadm configuration lists few or no hosts, and no SSH user. Add the missing ones to the " +
			"cluster file, or import again with --control-plane, --worker and --user.")
	}
}

// kubeadmHost converts the host-specific settings of an InitConfiguration or JoinConfiguration. If flags list the hosts
// of that role, it adds no new host and only extends the one with the same name or address.
func (c *conversion) kubeadmHost(doc *node, controlPlane bool) {
	host := kubeadmIdentity{name: doc.get("nodeRegistration.name"), address: advertiseAddress(doc)}
	host.role = "worker"
	host.fromFlags = c.Workers
	if controlPlane {
		host.role = "control-plane"
		host.fromFlags = c.ControlPlanes
	}

	h := c.findOrAddKubeadmHost(host, doc.get("kind").peek())
	if h == nil {
		for _, n := range append(doc.find("nodeRegistration.name nodeRegistration.taints"), host.address) {
			n.explain(NotCarried, "no host matches this document: "+host.adviceIfUnmatched())
		}
		return
	}

	h.setAll("roles=" + host.role)
	internalAddresses(h, host.address)
	apply(h, doc.get("nodeRegistration"), rule{"name", hostName}, rule{"kubeletExtraArgs", nodeFlags()})
	// On a control plane node, an explicit list, even an empty one, replaces kubeadm's default taint.
	if list := doc.get("nodeRegistration.taints"); list != nil && list.kind != scalar && controlPlane {
		kubeadmTaints(h, list)
	} else {
		taints(h, list)
	}
}

// kubeadmIdentity identifies the host that an InitConfiguration or JoinConfiguration describes.
type kubeadmIdentity struct {
	name, address *node // either may be nil
	role          string
	fromFlags     []draft.Host // the hosts that the command line lists for the role
}

// advertiseAddress returns the address in a document, or nil if it is missing, invalid or a placeholder.
func advertiseAddress(doc *node) *node {
	address := doc.get("localAPIEndpoint.advertiseAddress controlPlane.localAPIEndpoint.advertiseAddress")
	text, _ := address.text()
	switch {
	case text == "1.2.3.4" || text == "0.0.0.0":
		address.explain(NotNeeded, "this is a placeholder, not a real host address")
	case isIP(text):
		return address
	case !address.empty():
		address.refuse("expected an IP address")
	}
	return nil
}

// findOrAddKubeadmHost returns the host that a document of the given kind describes, or nil if no host matches. It
// looks for the document's address, and then for its name. It adds a host only if the command line lists none for that
// role.
func (c *conversion) findOrAddKubeadmHost(host kubeadmIdentity, kind string) *field {
	hosts := c.file.at("hosts")
	if h := hosts.byName[host.address.peek()]; h != nil { // the entries of hosts are keyed by address
		return h
	}
	if name := nodeName(host.name.peek()); name != "" {
		if i := slices.IndexFunc(hosts.kids, func(h *field) bool { return h.at("name").String() == name }); i >= 0 {
			return hosts.kids[i]
		}
	}

	if host.address != nil && len(host.fromFlags) == 0 {
		h := hosts.child(host.address.peek())
		h.at("address").take(host.address)
		return h
	}
	if host.isFirstFromFlags(kind) {
		first := host.fromFlags[0].Address
		c.note("The %s was applied to %s, the first host in --%s.", kind, first, host.role)
		return hosts.byName[first]
	}
	return nil
}

// isFirstFromFlags reports whether a document of the given kind describes the first host on the command line. A
// document without an address belongs to the host that ran "kubeadm init", or to the only host of its role.
func (k kubeadmIdentity) isFirstFromFlags(kind string) bool {
	if k.address != nil || len(k.fromFlags) == 0 {
		return false
	}
	if !k.name.empty() && k.fromFlags[0].Name != "" {
		return false // both have a name, and the names did not match
	}
	return kind == "InitConfiguration" || len(k.fromFlags) == 1
}

// adviceIfUnmatched returns what the user can do if no host matches the document.
func (k kubeadmIdentity) adviceIfUnmatched() string {
	switch {
	case !k.name.empty() || k.address != nil:
		return "import again with --" + k.role + " NAME=ADDRESS, using this document's name or advertiseAddress"
	case len(k.fromFlags) == 0:
		return "import again with --" + k.role + " ADDRESS"
	}
	return "set the roles, labels and taints in hosts manually"
}

// kubeadmTaints converts the taints of a control plane node. A node without the standard control plane taint also gets
// the worker role.
func kubeadmTaints(h *field, list *node) {
	tainted := false
	for _, taint := range list.children() {
		if key := taint.get("key").peek(); key == "node-role.kubernetes.io/control-plane" ||
			key == "node-role.kubernetes.io/master" {
			taint.ignored = true
			tainted = tainted || taint.get("effect").peek() == "NoSchedule"
			taint.explain(NotNeeded, "the host's roles determine this taint")
		}
	}

	taints(h, list)
	if !tainted {
		h.setAll("roles=worker", list)
	}
}

// kubeadmNode returns the rules for the cluster-wide settings in an InitConfiguration or JoinConfiguration.
func kubeadmNode() []rule {
	return []rule{
		{"apiVersion kind", notNeeded(isFormat)},
		{"localAPIEndpoint.bindPort controlPlane.localAPIEndpoint.bindPort", unlessZero(to("apiServer.port"))},
		{"nodeRegistration.kubeletExtraArgs", func(f *field, n *node) {
			kubeletFlags()(f, n)
			f.at("kubelet").note = "kubeletExtraArgs apply to a single host in kubeadm; the imported values apply to all hosts."
		}},
		{"nodeRegistration.criSocket", transformed("runtime.name", runtimeForSocket, "unknown container runtime: set runtime.name")},
		{"bootstrapTokens certificateKey controlPlane.certificateKey discovery caCertPath",
			notNeeded("Kubewright joins hosts with its own tokens and certificates")},
		{"skipPhases", func(f *field, n *node) {
			for _, phase := range n.items() {
				choose(cases{"addon/kube-proxy": "kubeProxy.disabled=true",
					"addon/coredns": "addons.coreDNS.disabled=true",
					"addon":         "kubeProxy.disabled=true addons.coreDNS.disabled=true", "show-join-command": ""},
					"Kubewright has no phases to skip")(f, phase)
			}
		}},
		{"patches", notCarried("Kubewright generates the static Pod manifests itself: use extraArgs and kubelet.config")},
		{"timeouts dryRun nodeRegistration.ignorePreflightErrors nodeRegistration.imagePull*", notNeeded(ownRollout)},
	}
}

// extraMounts converts the volumes that are directories and have the same path on the host and in the container.
func extraMounts(component string) action {
	return func(f *field, n *node) {
		for _, volume := range n.children() {
			isDirectory := strings.HasPrefix(volume.get("pathType").peek(), "Directory") // or DirectoryOrCreate
			hostPath := volume.get("hostPath").peek()
			samePath := hostPath != "" && hostPath == volume.get("mountPath").peek()
			if !isDirectory || !samePath {
				volume.explain(NotCarried, mounts)
				continue
			}
			mount := f.at(component + ".extraMounts").next()
			apply(mount, volume, rule{"hostPath mountPath", to("path")}, rule{"readOnly", either("", "writable=true")},
				rule{"name pathType", notNeeded(sameByDefault)})
			if volume.get("readOnly").empty() { // kubeadm mounts a volume writable by default
				mount.setAll("writable=true")
			}
		}
	}
}

// runtimeForSocket returns the name of the container runtime that uses a CRI socket, or "" if it is unknown.
func runtimeForSocket(socket string) string {
	for _, r := range [][2]string{{"docker", "docker"}, {"containerd", "containerd"}, {"crio", "cri-o"}} {
		if strings.Contains(socket, r[0]) {
			return r[1]
		}
	}
	return ""
}

// kubeadmCluster returns the rules for a ClusterConfiguration.
func (c *conversion) kubeadmCluster() []rule {
	return []rule{
		{"apiVersion kind", notNeeded(isFormat)},
		{"clusterName", clusterName()},
		{"kubernetesVersion", c.version},
		{"controlPlaneEndpoint", externalEndpoint},
		{"networking.podSubnet", to("network.podRanges")},
		{"networking.serviceSubnet", to("network.serviceRanges")},
		{"networking.dnsDomain", to("network.dnsDomain")},
		{"apiServer.certSANs", subjectNames},
		{"apiServer.extraArgs", apiServerFlags()},
		{"controllerManager.extraArgs", controllerManagerFlags()},
		{"scheduler.extraArgs", extraArgs("scheduler")},
		{"etcd.local.dataDir", to("etcd.dataDir")},
		{"etcd.local.extraArgs", etcdFlags()},
		{"etcd.local.*CertSANs", notCarried("etcd certificates automatically include the names and addresses of the etcd hosts")},
		{"etcd.external.endpoints", externalEtcd},
		{"etcd.external.*File", notCarried(etcdFiles)},
		{"dns.disabled", either("addons.coreDNS.disabled=true", "")},
		{"dns.type", only("coredns", "Kubewright supports only CoreDNS")},
		{"proxy.disabled", either("kubeProxy.disabled=true", "")},
		{"encryptionAlgorithm", to("certificates.algorithm")},
		{"certificateValidityPeriod", to("certificates.validity")},
		{"caCertificateValidityPeriod", to("certificates.authorityValidity")},
		{"certificatesDir", only("/etc/kubernetes/pki", ownPaths)},
		{"apiServer.extraVolumes", extraMounts("apiServer")},
		{"controllerManager.extraVolumes", extraMounts("controllerManager")},
		{"scheduler.extraVolumes", extraMounts("scheduler")},
		{"*.extraEnvs etcd.local.extraEnvs", notCarried(noEnv)},
		{"imageRepository dns.image* etcd.local.image* useHyperKubeImage", imageSource},
		{"featureGates", notCarried("these feature gates are specific to kubeadm; set Kubernetes feature gates in extraArgs and kubelet.config")},
		{"apiServer.timeoutForControlPlane", notNeeded(ownRollout)},
	}
}
