package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// kubekey converts the Cluster of KubeKey 1 to 3 (kubekey.kubesphere.io/v1alpha1 and v1alpha2).
func (c *conversion) kubekey() error {
	i := slices.IndexFunc(c.roots, func(doc *node) bool { return doc.get("kind").peek() == "Cluster" })
	if i < 0 { // accept a document without a kind if it has the content of a Cluster
		i = slices.IndexFunc(c.roots, func(doc *node) bool { return doc.get("spec.roleGroups") != nil })
	}
	if i < 0 {
		return fmt.Errorf("%s has no KubeKey document of kind Cluster, such as config-sample.yaml of KubeKey 1 to 3. "+
			"The Inventory and Config of KubeKey 4 cannot be imported; %s", c.File, startAfresh)
	}

	doc := c.roots[i]
	spec := doc.get("spec")
	for _, other := range slices.Delete(slices.Clone(c.roots), i, i+1) {
		if apiGroup(other) == "installer.kubesphere.io" {
			other.explain(NotCarried, "Kubewright does not install KubeSphere: install it once the cluster is running")
		}
		// This reason applies only if the document has none yet.
		other.explain(NotCarried, "only the first Cluster document is converted")
	}

	if err := c.kubekeyHosts(spec); err != nil {
		return err
	}
	apply(c.file, doc, rule{"apiVersion kind", notNeeded(isFormat)}, rule{"metadata.name", clusterName()})
	if strings.HasSuffix(doc.get("apiVersion").peek(), "/v1alpha1") { // in this version, clusterName is the DNS domain
		apply(c.file, spec, rule{"kubernetes.clusterName", to("network.dnsDomain")})
	}
	apply(c.file, spec, c.kubekeySpec()...)
	c.assumeKubeKeyDefaults()
	return nil
}

func (c *conversion) assumeKubeKeyDefaults() {
	c.assumeCIDRs("10.233.64.0/18", "10.233.0.0/18")
	c.assume("network.plugin=calico", "KubeKey's default, kept instead of Kubewright's flannel")
	if c.uses("calico") {
		c.assume("network.calico.encapsulation=ipip", "KubeKey's default, kept instead of Kubewright's vxlan")
	}
	c.assume("kubeProxy.mode=ipvs", "KubeKey's default, kept instead of Kubewright's nftables")
	c.assume("addons.nodeLocalDNS.enabled=true", "KubeKey's default; Kubewright has no DNS cache by default")
	if !c.file.at("runtime.name").isSet() {
		c.note("The container runtime is containerd, Kubewright's default, instead of Docker. To keep Docker, set " +
			"runtime.name: docker.")
	}
}

// kubekeyHosts adds the hosts that have a role.
func (c *conversion) kubekeyHosts(spec *node) error {
	// Create an empty entry for each host. An entry that gets no role stays empty, and is not written.
	byName := map[string]*field{}
	var hosts []*field
	for _, n := range spec.get("hosts").children() {
		h := c.file.at("hosts").next()
		hosts = append(hosts, h)
		if byName[n.get("name").peek()] == nil {
			byName[n.get("name").peek()] = h
		}
	}
	delete(byName, "") // a role group cannot refer to a host without a name

	if err := c.kubekeyRoles(spec, byName); err != nil {
		return err
	}

	for i, n := range spec.get("hosts").children() {
		if !hosts[i].isSet() { // it got no role
			n.explain(NotCarried, "the host is left out, because it is not in the role group control-plane, "+
				"master, etcd or worker, or an earlier host has its name")
			continue
		}
		apply(hosts[i], n, kubekeyHost()...)
		// A host without an address is reached at its internal address.
		if internal := hosts[i].at("internalAddresses").kids; n.get("address").empty() && len(internal) > 0 {
			hosts[i].at("address").set(internal[0].String(), internal[0].from...)
		}
	}
	return nil
}

// kubekeyRoles gives each host the roles of the role groups that list it.
func (c *conversion) kubekeyRoles(spec *node, hosts map[string]*field) error {
	if etcd := spec.get("etcd.type").peek(); etcd == "kubeadm" || etcd == "external" {
		for _, n := range spec.find("roleGroups.etcd") {
			n.ignored = true
			n.explain(NotNeeded, "KubeKey ignores this group with this etcd.type")
		}
	}

	for _, r := range []roleGroup{
		{"control-plane", "control-plane"}, {"master", "control-plane"}, {"etcd", "etcd"}, {"worker", "worker"},
	} {
		for _, item := range spec.get("roleGroups." + r.group).items() {
			if err := c.kubekeyAssignRole(item, r.role, hosts); err != nil {
				return err
			}
		}
	}
	return nil
}

// kubekeyAssignRole gives a role to the host, or range of hosts, that an entry of a role group names.
func (c *conversion) kubekeyAssignRole(item *node, role string, hosts map[string]*field) error {
	names := kubekeyRange(item, hosts)
	if err := c.spend(item.place, len(names)); err != nil {
		return err
	}

	for _, name := range names {
		if h := hosts[name]; h != nil {
			h.at("roles").set(role, item)
		} else {
			item.refuse("it names a host that is not in spec.hosts")
		}
	}
	return nil
}

var rangePadding = lazyRegexp(`\[0+(\d)`)

// kubekeyRange returns the host names in an entry of a role group. KubeKey reads node[01:03] as node1 to node3. Hosts
// named node01 to node03 are accepted too.
func kubekeyRange(item *node, hosts map[string]*field) []string {
	pattern, ok := item.text()
	if !ok {
		return nil
	}
	names, err := expand(pattern)
	if err == nil && hosts[names[0]] == nil {
		names, err = expand(rangePadding().ReplaceAllString(pattern, "[$1"))
	}
	if err != nil {
		item.refuse("%v", err)
	}
	return names
}

// kubekeyHost returns the rules for one entry of spec.hosts.
func kubekeyHost() []rule {
	return []rule{
		{"name", hostName},
		{"address", to("address")},
		{"internalAddress", internalAddresses},
		{"user", to("ssh.user")},
		{"port", unlessZero(to("ssh.port"))},
		{"privateKeyPath", to("ssh.key")},
		{"privateKey", notCarried(inlineKey)},
		{"password", notCarried(sshPassword)},
		{"labels", to("labels")},
		{"arch", notNeeded("Kubewright detects the architecture of each host")},
		{"timeout", notNeeded(ownRollout)},
	}
}

// kubekeySpec returns the rules for the spec of a KubeKey Cluster, except for its hosts and their roles.
func (c *conversion) kubekeySpec() []rule {
	const corefile = "write a Corefile and set its path in addons.coreDNS.corefile"
	return []rule{
		{"roleGroups.registry registry.type", notCarried("Kubewright does not install Harbor or KubeKey's " +
			"registry; to run its own, give a host the role registry, and set registry.address and registry.users")},
		{"controlPlaneEndpoint", kubekeyEndpoint},
		{"kubernetes", in(c.kubekeyKubernetes()...)},
		{"etcd", kubekeyEtcd},
		{"network", c.kubekeyNetwork},

		{"registry.registryMirrors", dockerHubMirrors},
		{"registry.insecureRegistries", insecureRegistries},
		{"registry.auths", kubekeyLogins},
		{"registry.dataRoot", to("runtime.root")},
		{"registry.privateRegistry registry.namespace*", notCarried(fromBundle)},

		{"system.ntpServers", c.timeServers},
		{"system.timezone", to("hostPreparation.timeZone")},
		{"system.debs", to("hostPreparation.packageManagers.apt.packages")},
		{"system.rpms", to("hostPreparation.packageManagers.dnf.packages")},
		{"system.*Install", notCarried(noHooks)},
		{"system.skipConfigureOS", only("false", "Kubewright always prepares the hosts: see hostPreparation")},

		{"dns.coredns.upstreamDNSServers", to("addons.coreDNS.upstream")},
		{"dns.nodeEtcHosts", kubekeyHostAliases},
		{"dns", notCarried(corefile)},
		{"storage", notCarried(otherStorage)},
		{"addons kubesphere", notCarried(notAnAddon)},
	}
}

// kubekeyHostAliases converts lines in the format of /etc/hosts.
func kubekeyHostAliases(f *field, n *node) {
	text, _ := n.text()
	for line := range strings.Lines(text) {
		entry, _, _ := strings.Cut(line, "#")
		if words := strings.Fields(strings.ToLower(entry)); len(words) > 0 {
			alias := f.at("hostPreparation.hostAliases").next()
			alias.at("ip").set(words[0], n)
			for _, name := range words[1:] {
				alias.at("hostnames").set(name, n)
			}
		}
	}
}

// kubekeyEndpoint converts controlPlaneEndpoint into load balancers on the workers, a virtual IP, or an external load
// balancer. A custom domain that does not become the endpoint is added to the API server's certificate.
func kubekeyEndpoint(f *field, n *node) {
	address := n.get("address")
	domain := n.get("domain")
	balancer := n.get("internalLoadbalancer")
	if n.get("externalDNS").isTrue() && address.empty() {
		address = domain
	}

	switch {
	case balancer.peek() == "haproxy" || address.empty() || address.peek() == "127.0.0.1":
		apply(f, n, rule{"address port externalDNS internalLoadbalancer", notNeeded(localBalancers)})
	case balancer.peek() == "kube-vip":
		f.at("endpoint.address").take(address)
		if f.at("endpoint").isSet() { // the address was usable
			f.setAll("endpoint.kind=keepalived", balancer)
		}
		apply(f, n, rule{"port", only("6443", "the virtual IP uses the API server's port: set apiServer.port")})
	default:
		externalEndpoint(f, address)
		apply(f, n, rule{"port", unlessZero(endpointPort)})
	}

	apply(f, n, rule{"externalDNS", notNeeded("implied by endpoint.address")},
		rule{"kubevip.mode", only("arp", "keepalived announces the virtual IP with ARP, within one subnet")})
	if domain.peek() == "lb.kubesphere.local" { // KubeKey's default
		domain.explain(NotNeeded, "hosts reach the API by the name in endpoint.name")
		return
	}
	domainIsEndpoint := domain == address && f.at("endpoint").isSet()
	if !domainIsEndpoint {
		apply(f, n, rule{"domain", subjectNames})
	}
}

// kubekeyKubernetes returns the rules for spec.kubernetes.
func (c *conversion) kubekeyKubernetes() []rule {
	return []rule{
		{"version", c.version},
		{"type", only("kubernetes", "Kubewright installs only upstream Kubernetes")},
		{"clusterName", notNeeded("the cluster is named after metadata.name")},
		{"dnsDomain", to("network.dnsDomain")},
		{"imageRepo", imageSource},
		{"containerManager", choose(runtimes, "Kubewright supports containerd, CRI-O and Docker")},
		{"containerRuntimeEndpoint", notNeeded(notOwn)},
		{"apiserverCertExtraSans", subjectNames},
		{"autoRenewCerts", notNeeded(renewal)},
		{"audit.enabled", only("true", auditByDefault)},
		{"maxPods", unlessZero(to("kubelet.maxPods"))},
		{"podPidsLimit", unlessZero(to("kubelet.config.podPidsLimit"))},
		{"nodeCidrMaskSize", unlessZero(to("network.nodeMask"))},
		{"nodeCidrMaskSizeIPv6", unlessZero(to("network.nodeMaskIPv6"))},
		{"nodelocaldns", to("addons.nodeLocalDNS.enabled")},
		{"disableKubeProxy", either("kubeProxy.disabled=true", "")},
		{"proxyMode", to("kubeProxy.mode")},
		{"masqueradeAll", either("kubeProxy.config.iptables.masqueradeAll=true", "")},
		{"apiserverArgs", withDashes(apiServerFlags())},
		{"controllerManagerArgs", withDashes(controllerManagerFlags())},
		{"schedulerArgs", withDashes(extraArgs("scheduler"))},
		{"kubeletArgs", withDashes(kubeletFlags())},
		{"kubeProxyArgs", withDashes(kubeProxyFlags())},
		{"kubeletConfiguration", kubeletConfiguration()},
		{"kubeProxyConfiguration", kubeProxyConfiguration()},
		{"featureGates", in(rule{"*", func(f *field, n *node) { featureGate(f, n.name, n, gateSections, n) }})},
		{"kata nodeFeatureDiscovery nvidiaRuntime", notCarried(notAnAddon)},
	}
}

// withDashes wraps an action for flags, so that it also accepts the list items name=value.
func withDashes(do action) action {
	return func(f *field, n *node) {
		for _, item := range n.children() {
			if text := item.peek(); n.kind == list && text != "" && text[0] != '-' {
				item.raw = "--" + text
			}
		}
		do(f, n)
	}
}

// kubekeyEtcd converts spec.etcd, which describes either an external etcd or the cluster's own and its backups.
func kubekeyEtcd(f *field, n *node) {
	if n.get("type").peek() == "external" {
		apply(f, n, rule{"external.endpoints", externalEtcd}, rule{"external.*File", notCarried(etcdFiles)},
			rule{"type", notNeeded("implied by etcd.external")})
		n.explain(NotNeeded, "it does not apply to an external etcd")
		return
	}

	flag := func(name string) action { return to("etcd.extraArgs." + name) }
	apply(f, n, []rule{
		{"type", notNeeded("etcd runs as a static Pod")},
		{"external", notNeeded("etcd.type is not external")},
		{"dataDir", to("etcd.dataDir")},
		{"port", to("etcd.clientPort")},
		{"peerPort", to("etcd.peerPort")},
		{"quotaBackendBytes", unlessZero(to("etcd.quota"))},
		{"autoCompactionRetention", compactionRetention},
		{"heartbeatInterval", flag("heartbeat-interval")},
		{"electionTimeout", flag("election-timeout")},
		{"snapshotCount", flag("snapshot-count")},
		{"metrics", flag("metrics")},
		{"maxRequestBytes", flag("max-request-bytes")},
		{"maxSnapshots", flag("max-snapshots")},
		{"maxWals", flag("max-wals")},
		{"logLevel", flag("log-level")},
		{"backupPeriod", unlessZero(transformed("backup.schedule",
			func(minutes string) string { return everyHours(minutes + "m") }, "set backup.schedule"))},
		{"keepBackupNumber", unlessZero(to("backup.retention.hourly"))},
		{"backupDir", notCarried("set backup.directory to a directory that has no other files")},
		{"backupScript", notNeeded("Kubewright takes backups itself")},
	}...)
}

// kubekeyNetwork converts spec.network. Only the section of the chosen network plugin has an effect.
func (c *conversion) kubekeyNetwork(f *field, n *node) {
	apply(f, n, rule{"plugin", plugin}, rule{"kubePodsCIDR", to("network.podRanges")},
		rule{"kubeServiceCIDR", to("network.serviceRanges")}, rule{"multusCNI", notCarried(notAnAddon)})
	switch chosen := cmp.Or(n.get("plugin").peek(), "calico"); chosen {
	case "calico":
		calico := n.get("calico")
		const ipipDefault, vxlanDefault = "Always", "Never"
		calicoTunnel(f, calico.get("ipipMode"), calico.get("vxlanMode"), ipipDefault, vxlanDefault)
		apply(f, calico, rule{"vethMTU", unlessZero(to("network.mtu"))},
			rule{"ipv4NatOutgoing", either("", "network.masquerade=false")},
			rule{"defaultIPPOOL", only("true", "Kubewright always creates an IP pool from network.podRanges")},
			rule{"*", notCarried(calicoResources)})
	case "flannel":
		apply(f, n, rule{"flannel.backendMode", to("network.flannel.backend")},
			rule{"flannel.directRouting", either("network.flannel.directRouting=true", "")})
	case "cilium":
		apply(f, n, rule{chosen, notCarried(ciliumValues)})
	case "kubeovn", "hybridnet":
		apply(f, n, rule{chosen, notCarried(ownPlugin)})
	}

	// A key keeps its first reason, so this applies only to the sections of the plugins that were not chosen.
	apply(f, n, rule{"calico flannel kubeovn hybridnet cilium", notNeeded(otherPlugin)})
}

// kubekeyLogins converts registry.auths, which maps registries to their credentials and TLS settings.
func kubekeyLogins(f *field, n *node) {
	for _, auth := range n.children() {
		if n.kind != mapping || auth.kind != mapping || auth.withheld() != "" {
			auth.refuse("%s", cmp.Or(auth.withheld(), "expected a registry and its settings"))
			continue
		}
		r := registry(f, auth.name, auth)
		login(r, auth)
		apply(r, auth, rule{"skipTLSVerify", either("insecure=true", "")},
			rule{"certsPath", notCarried("copy the registry's CA certificate next to the cluster file, and set its " +
				"path in registries[].ca")})
		if plain := auth.get("plainHTTP"); plain.isTrue() {
			r.at("mirrors").set("http://"+r.name, plain)
		}
	}
}
