package importer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/config/importer/upstream"
)

// maxLookups limits the work of resolving variables, which is the number of hosts times their groups and variables.
const maxLookups = 5_000_000

// kubespray converts an inventory together with the group_vars and host_vars in its directory.
func (c *conversion) kubespray(doc *node) error {
	inv, err := c.readInventory(doc)
	if err != nil {
		return err
	}
	resolved, err := c.kubesprayHosts(inv)
	if err != nil {
		return err
	}

	var clusterWide []*node
	refuse := func(n *node, why string) { n.refuse("%s", why) }
	for _, name := range slices.Sorted(maps.Keys(resolved.byName)) {
		clusterWide = append(clusterWide, c.chooseClusterWide(resolved.hosts, resolved.perHost(name), refuse)...)
	}

	for _, v := range inv.allVariables() {
		if !resolved.applies[v] {
			v.explain(NotNeeded, "it applies to no host in the cluster: it is overridden, or is meant for other hosts")
		}
	}

	c.kubesprayCluster(group(clusterWide))
	return nil
}

// resolvedVariables holds the variables that are in effect on the cluster's hosts.
type resolvedVariables struct {
	hosts   []*field
	byName  map[string][]*node // variables that are not host-specific; read them with perHost
	applies map[*node]bool     // the definitions that are in effect on at least one host
}

// perHost returns a variable's definition for each of the hosts, with nil for a host that lacks it.
func (r *resolvedVariables) perHost(name string) []*node {
	missing := len(r.hosts) - len(r.byName[name])
	return append(r.byName[name], make([]*node, missing)...)
}

// addHost records a host and those of its variables that are not host-specific.
func (r *resolvedVariables) addHost(host *field, vars map[string]*node) {
	for name, v := range vars {
		r.applies[v] = true
		r.byName[name] = append(r.perHost(name), v)
	}
	r.hosts = append(r.hosts, host)
}

// kubesprayHosts adds the hosts that have a role, and returns their variables.
func (c *conversion) kubesprayHosts(inv *inventory) (*resolvedVariables, error) {
	resolved := &resolvedVariables{byName: map[string][]*node{}, applies: map[*node]bool{}}
	lookups := 0
	for _, h := range inv.hosts {
		groups := inv.groups(h)
		layers := inv.layers(h, groups)
		// Estimate the work for this host, so that a huge inventory fails instead of taking very long.
		lookups += len(layers) + len(groups) + len(resolved.byName)
		if lookups > maxLookups {
			return nil, fmt.Errorf("%s: the inventory is too large (hosts times variables exceeds %d); import only a part of it",
				c.File, maxLookups)
		}

		vars := map[string]*node{}
		for _, v := range layers { // later definitions take precedence
			vars[v.name] = v
		}

		host, hostVars := c.kubesprayHost(inv, h, vars)
		if host == nil { // it has no role
			continue
		}

		// The host's entry has consumed hostVars. The variables that remain are candidates for cluster-wide settings.
		for _, v := range hostVars {
			if err := c.spend(v.place, 1+len(v.kids)); err != nil {
				return nil, err
			}
			resolved.applies[v] = true
			delete(vars, v.name)
		}
		resolved.addHost(host, vars)
	}
	return resolved, nil
}

// kubesprayHost adds a host if it has a role. It returns the host's field and the variables that are specific to that
// host, or nil for both if the host has no role.
func (c *conversion) kubesprayHost(inv *inventory, h *ansibleHost, vars map[string]*node) (*field, []*node) {
	hostVars := hostSpecificVariables(vars)
	host := c.file.at("hosts").next()
	groups := inv.groups(h)
	for _, r := range []roleGroup{{"kube_control_plane", "control-plane"}, {"etcd", "etcd"}, {"kube_node", "worker"}} {
		if _, member := groups[r.group]; member {
			host.at("roles").set(r.role, h.mentions[r.group]...)
		}
	}
	if !host.isSet() {
		c.kubesprayHostWithoutRole(h, group(hostVars))
		return nil, nil
	}

	mentions := h.allMentions()
	if name := nodeName(h.name); name != "" {
		host.at("name").set(name, mentions...)
		if name != h.name {
			host.at("name").note = renamedHosts
		}
	}
	if vars["ansible_host"] == nil && vars["ansible_ssh_host"] == nil {
		host.at("address").set(h.name, mentions...)
	}

	apply(host, group(hostVars), kubesprayHostRules(vars)...)
	return host, hostVars
}

// hostSpecificVariables returns the variables that describe one host rather than the cluster.
func hostSpecificVariables(vars map[string]*node) []*node {
	names := []string{"ip", "ip6", "access_ip", "access_ip6", "etcd_member_name", "node_labels", "node_taints"}
	var specific []*node
	for name, v := range vars {
		if strings.HasPrefix(name, "ansible_") || slices.Contains(names, name) {
			specific = append(specific, v)
		}
	}
	return specific
}

// kubesprayHostWithoutRole reports a host as not carried over. The host named bastion becomes ssh.bastion.
func (c *conversion) kubesprayHostWithoutRole(h *ansibleHost, vars *node) {
	reason := "the host is not in the group kube_control_plane, kube_node or etcd"
	if h.name == "bastion" {
		bastion(c.file, vars.get("ansible_host ansible_ssh_host"), vars.get("ansible_user ansible_ssh_user"),
			vars.get("ansible_port ansible_ssh_port"))
		reason = "ssh.bastion accepts only [user@]address[:port]; put other options in ~/.ssh/config"
	}

	for _, n := range slices.Concat(h.allMentions(), h.vars) {
		n.explain(NotCarried, reason)
	}
}

// kubesprayHostRules returns the rules for host-specific variables. vars holds all variables of the host.
func kubesprayHostRules(vars map[string]*node) []rule {
	return []rule{
		{"ansible_host ansible_ssh_host", to("address")},
		{"ansible_user ansible_ssh_user", to("ssh.user")},
		{"ansible_port ansible_ssh_port", to("ssh.port")},
		{"ansible_ssh_private_key_file ansible_private_key_file", to("ssh.key")},
		{"ip", internalAddresses},
		{"ip6", func(f *field, n *node) {
			if !vars["enable_dual_stack_networks"].isTrue() && !vars["ipv6_stack"].isTrue() {
				n.explain(NotNeeded, "the cluster does not use IPv6")
				return
			}
			// Without the variable ip, list the host's address first, so that IPv6 is an additional address.
			if first := f.at("address").String(); isIP(first) && !f.at("internalAddresses").isSet() {
				f.at("internalAddresses").set(first)
			}
			internalAddresses(f, n)
		}},
		{"access_ip access_ip6", func(f *field, n *node) {
			internal := f.at("internalAddresses")
			// An access address is carried over only if it is the address that the host uses in the cluster anyway.
			if internal.byName[n.peek()] != nil || (!internal.isSet() && n.peek() == f.at("address").String()) {
				internalAddresses(f, n)
			}
			n.explain(NotCarried, "hosts connect to each other directly at their internalAddresses, without NAT")
		}},
		{"etcd_member_name", notNeeded("etcd members are named after their hosts")},
		{"node_labels", to("labels")},
		{"node_taints", taints},
		{"ansible_*pass ansible_*password", notCarried(sshPassword)},
		{"ansible_ssh_*_args ansible_ssh_args", notCarried("set ssh.bastion, or put the options in ~/.ssh/config")},
		{"ansible_connection", only("ssh", "Kubewright connects to all hosts over SSH")},
		{"ansible_group_priority", notCarried("the importer ignores group priorities: check variables that are set in several groups")},
		{"ansible_become* ansible_python_interpreter", notNeeded("Kubewright uses sudo automatically and does not need Python")},
	}
}

// kubesprayCluster converts the cluster-wide variables, and writes kubespray's defaults where they differ from
// Kubewright's. A variable keeps the first reason that it is given, so the catch-all rules come last.
func (c *conversion) kubesprayCluster(vars *node) {
	f := c.file
	ignoreDisabledAddons(vars)
	ignoreSampleDefaults(vars)
	apply(f, vars, c.kubespraySettings(vars)...)
	c.assumeCIDRs("10.233.64.0/18", "10.233.0.0/18")
	c.assume("network.plugin=calico", "kubespray's default, kept instead of Kubewright's flannel")
	if c.choseCilium() {
		apply(f, vars, rule{"cilium_kube_proxy_replacement", choose(cases{"true": "kubeProxy.disabled=true",
			"strict": "kubeProxy.disabled=true", "false": "", "partial": ""}, ciliumValues)},
			rule{"cilium_version", notCarried("set the version of the chart cilium")},
			rule{"cilium_*", notCarried(ciliumValues)})
	}

	c.assume("kubeProxy.mode=ipvs", "kubespray's default, kept instead of Kubewright's nftables")
	c.assume("addons.nodeLocalDNS.enabled=true", "kubespray's default; Kubewright has no DNS cache by default")
	if vars.get("ipv6_stack").isTrue() || vars.get("enable_dual_stack_networks").isTrue() {
		apply(f, vars, rule{"kube_pods_subnet_ipv6", to("network.podRanges")},
			rule{"kube_service_addresses_ipv6", to("network.serviceRanges")},
			rule{"kube_network_node_prefix_ipv6", to("network.nodeMaskIPv6")})
		if vars.get("kube_pods_subnet_ipv6").peek() == "" {
			f.setAll("network.podRanges=fd85:ee78:d8a6:8607::1:0/112")
			c.note("The IPv6 Pod CIDR is kubespray's default.")
		}
		if vars.get("kube_service_addresses_ipv6").peek() == "" {
			f.setAll("network.serviceRanges=fd85:ee78:d8a6:8607::1000/116")
			c.note("The IPv6 Service CIDR is kubespray's default.")
		}
		c.assume("network.nodeMaskIPv6=120", "kubespray's default")
	} else {
		apply(f, vars, rule{"kube_*_ipv6", notNeeded("the cluster does not use IPv6")})
	}

	if c.uses("calico") {
		const ipipDefault, vxlanDefault = "Never", "Always"
		calicoTunnel(f, vars.get("calico_ipip_mode"), vars.get("calico_vxlan_mode"), ipipDefault, vxlanDefault)
		apply(f, vars, rule{"calico_pool_blocksize", to("network.calico.blockSize")},
			rule{"calico_veth_mtu calico_mtu", unlessZero(to("network.mtu"))},
			rule{"nat_outgoing", either("", "network.masquerade=false")},
			rule{"calico_wireguard_enabled", only("false", noWireGuard)},
			rule{"calico_*", notCarried(calicoResources)})
	}

	if c.uses("flannel") {
		apply(f, vars, rule{"flannel_backend_type", to("network.flannel.backend")},
			rule{"flannel_vxlan_port", to("network.flannel.port")},
			rule{"flannel_interface* canal_iface", notCarried(byAddress)})
	}

	if vars.get("kube_vip_enabled").isTrue() && vars.get("kube_vip_controlplane_enabled").isTrue() &&
		vars.get("kube_vip_address").peek() != "" {
		const replaced = "the virtual IP in kube_vip_address is used as the endpoint instead"
		f.at("endpoint").remove(replaced)
		vars.get("loadbalancer_apiserver").refuse(replaced)
		f.setAll("endpoint.kind=keepalived", vars.find("kube_vip_enabled kube_vip_controlplane_enabled")...)
		apply(f, vars, rule{"kube_vip_address", to("endpoint.address")})
	}

	c.kubesprayRuntime(vars)
	kubesprayAddons(f, vars)
	if chosen := vars.get("kube_network_plugin").peek(); !c.uses("calico") && chosen != "flannel" {
		pluginVariables := cases{"kube-ovn": "kube_ovn_*", "macvlan": "macvlan_*",
			"kube-router": "kube_router_*", "weave": "weave_*", "custom_cni": "custom_cni_*"}
		apply(f, vars, rule{pluginVariables[chosen],
			notCarried("it configures a network plugin that Kubewright does not install")})
	}

	apply(f, vars,
		rule{"kube_vip_*", notCarried("Kubewright uses keepalived for the API server's virtual IP; for Services, install kube-vip yourself")},
		rule{"calico_* flannel_* cilium_* kube_ovn_* kube_router_* weave_* macvlan_*", notNeeded(otherPlugin)},
		rule{"helm_* cert_manager_* dashboard_* argocd_* registry_* " +
			"*_csi_* gateway_api_* krew_* node_feature_discovery_* kube_network_plugin_multus", notCarried(notAnAddon)},
		rule{"*_version *_repo *_image_tag *_download_url *_checksum* download_*", notCarried(fromBundle)},
		rule{"*_dir kube_owner kube_cert_group nodelocaldns_*_port loadbalancer_apiserver_*", notCarried(ownPaths)})
}

// kubesprayRuntime converts the settings of the selected container runtime.
func (c *conversion) kubesprayRuntime(vars *node) {
	// addMirror adds the mirror n to an entry of registries in the cluster file f.
	addMirror := func(f, entry *field, n *node) {
		apply(entry, n, rule{"host", to("mirrors")}, rule{"capabilities", notNeeded("mirrors are used only for pulls")})
		if host := n.get("host"); n.get("skip_verify").isTrue() && host.peek() != "" {
			mirrorEntry := registry(f, host.peek(), host) // skip_verify applies to the mirror, so give it its own entry
			apply(mirrorEntry, n, rule{"skip_verify", either("insecure=true", "")})
		} else {
			apply(entry, n, rule{"skip_verify", only("false", "the mirror has no host")})
		}
	}

	byRuntime := map[string][]rule{
		"containerd": {
			{"containerd_storage_dir", to("runtime.root")},
			{"containerd_registry_auth", logins("registry")},
			{"containerd_registries_mirrors", func(f *field, n *node) {
				for _, item := range n.children() {
					if host, ok := item.get("prefix").text(); ok {
						for _, m := range item.get("mirrors").children() {
							addMirror(f, registry(f, host, item.get("prefix")), m)
						}
					}
				}
			}},
			{"containerd_*registr*", notCarried("add it to registries")},
		},
		"cri-o": {
			{"crio_registry_auth", logins("registry")},
			{"crio_*registr*", notCarried("add it to registries")},
		},
		"docker": {
			{"docker_daemon_graph", to("runtime.root")},
			{"docker_registry_mirrors", dockerHubMirrors},
			{"docker_insecure_registries", insecureRegistries},
		},
	}

	name := cmp.Or(c.file.at("runtime.name").String(), "containerd")
	ownVariables := strings.ReplaceAll(name, "-", "") + "_*" // such as crio_* for cri-o
	apply(c.file, vars, append(byRuntime[name],
		rule{ownVariables, notCarried("Kubewright configures the container runtime itself; add drop-in files under files")},
		rule{"containerd_* crio_* docker_*", notNeeded("it applies to a different container runtime")})...)
}

// kubespraySettings returns the rules for the general cluster-wide variables. kubesprayCluster handles the details of
// the network plugin, the container runtime and optional add-ons. vars holds all cluster-wide variables.
func (c *conversion) kubespraySettings(vars *node) []rule {
	const gates = "apiServer.extraArgs.feature-gates[] controllerManager.extraArgs.feature-gates[] " +
		"scheduler.extraArgs.feature-gates[] kubelet.config.featureGates{} kubeProxy.config.featureGates{}"
	return []rule{
		{"kube_version", c.version},
		{"dns_domain", to("network.dnsDomain")},
		{"cluster_name", func(f *field, n *node) {
			if vars.get("dns_domain").empty() {
				to("network.dnsDomain")(f, n)
			}
			n.explain(NotNeeded, "dns_domain overrides it as the DNS domain")
		}},
		{"kube_network_plugin", plugin},
		{"kube_pods_subnet", to("network.podRanges")},
		{"kube_service_addresses", to("network.serviceRanges")},
		{"kube_network_node_prefix", to("network.nodeMask")},
		{"ipv6_stack enable_dual_stack_networks", notNeeded("implied by the IP families of the CIDRs")},
		{"ipv4_stack", only("true", "remove the IPv4 CIDRs from network manually")},
		{"container_manager", choose(runtimes, "Kubewright supports containerd, CRI-O and Docker")},
		{"https_proxy http_proxy", to("runtime.proxy.url")},
		{"no_proxy additional_no_proxy", to("runtime.proxy.noProxy")},
		{"cloud_provider", cloudProvider()},

		{"loadbalancer_apiserver.address", externalEndpoint},
		{"loadbalancer_apiserver.port", endpointPort},
		{"loadbalancer_apiserver_localhost", func(f *field, n *node) {
			if f.at("endpoint").isSet() {
				either("endpoint.local=true", "")(f, n)
			}
			n.explain(NotNeeded, localBalancers)
		}},
		{"apiserver_loadbalancer_domain_name supplementary_addresses_in_ssl_keys", subjectNames},
		{"kube_apiserver_port", to("apiServer.port")},
		{"kube_apiserver_node_port_range", to("apiServer.extraArgs.service-node-port-range")},
		{"kube_apiserver_enable_admission_plugins", admissionPlugins("enable")},
		{"kube_apiserver_disable_admission_plugins", admissionPlugins("disable")},
		{"event_ttl_duration", to("apiServer.extraArgs.event-ttl")},
		{"kube_kubeadm_apiserver_extra_args", apiServerFlags()},
		{"kube_kubeadm_controller_extra_args", controllerManagerFlags()},
		{"kube_kubeadm_scheduler_extra_args", extraArgs("scheduler")},
		{"kube_feature_gates", to(gates)},
		{"kube_apiserver_feature_gates", to("apiServer.extraArgs.feature-gates[]")},
		{"kube_controller_feature_gates", to("controllerManager.extraArgs.feature-gates[]")},
		{"kube_scheduler_feature_gates", to("scheduler.extraArgs.feature-gates[]")},
		{"kubelet_feature_gates", to("kubelet.config.featureGates{}")},
		{"kube_proxy_feature_gates", to("kubeProxy.config.featureGates{}")},
		{"kube_api_anonymous_auth", notCarried("anonymous requests are limited to health endpoints and the data that hosts need to join")},
		{"kube_oidc_*", notCarried("write an AuthenticationConfiguration, list it under files, and set its path in " +
			"apiServer.extraArgs.authentication-config")},
		{"kube_encrypt_secret_data", only("true", "Secrets are encrypted unless encryption.provider is none")},
		{"kube_encryption_algorithm", to("encryption.provider")},
		{"kube_encryption_resources", to("encryption.resources")},
		{"kubernetes_audit", only("true", auditByDefault)},
		{"audit_log_maxage", to("audit.maxAge")},
		{"audit_log_maxbackups", to("audit.maxBackup")},
		{"audit_log_maxsize", to("audit.maxSize")},
		{"audit_policy_*", notCarried(auditPolicy)},
		{"kube_pod_security_use_default", func(f *field, n *node) {
			if n.isTrue() {
				apply(f, vars, rule{"kube_pod_security_default_enforce", to("apiServer.podSecurity.enforce")},
					rule{"kube_pod_security_default_warn", to("apiServer.podSecurity.warn")},
					rule{"kube_pod_security_exemptions_namespaces", to("apiServer.podSecurity.exemptNamespaces")})
				c.assume("apiServer.podSecurity.enforce=baseline", "kubespray's default with kube_pod_security_use_default")
			}
			n.explain(NotNeeded, "implied by apiServer.podSecurity")
		}},
		{"podsecuritypolicy_enabled", only("false", upstream.NoPSP)},
		{"auto_renew_certificates*", notNeeded(renewal)},
		{"kubelet_rotate_certificates", only("true", renewal)},
		{"kubelet_rotate_server_certificates", notNeeded(servingCertificates)},

		{"etcd_data_dir", to("etcd.dataDir")},
		{"etcd_quota_backend_bytes", to("etcd.quota")},
		{"etcd_compaction_retention", compactionRetention},
		{"etcd_heartbeat_interval", to("etcd.extraArgs.heartbeat-interval")},
		{"etcd_election_timeout", to("etcd.extraArgs.election-timeout")},
		{"etcd_snapshot_count", to("etcd.extraArgs.snapshot-count")},
		{"etcd_deployment_type", notNeeded("etcd runs as a static Pod")},
		{"etcd_events_cluster_enabled", only("false", "list the hosts of the events etcd cluster in etcd.events.hosts")},

		{"kubelet_max_pods", to("kubelet.maxPods")},
		{"kubelet_enforce_node_allocatable", to("kubelet.enforceNodeAllocatable")},
		{"eviction_hard", to("kubelet.evictionHard")},
		{"kube_cpu_reserved", to("kubelet.kubeReserved.cpu")},
		{"kube_memory_reserved", to("kubelet.kubeReserved.memory")},
		{"kube_ephemeral_storage_reserved", to("kubelet.kubeReserved.ephemeral-storage")},
		{"system_cpu_reserved", to("kubelet.systemReserved.cpu")},
		{"system_memory_reserved", to("kubelet.systemReserved.memory")},
		{"system_ephemeral_storage_reserved", to("kubelet.systemReserved.ephemeral-storage")},
		{"kubelet_pod_pids_limit", to("kubelet.config.podPidsLimit")},
		{"kubelet_logfiles_max_nr", to("kubelet.config.containerLogMaxFiles")},
		{"kubelet_logfiles_max_size", to("kubelet.config.containerLogMaxSize")},
		{"kubelet_shutdown_grace_period", to("kubelet.config.shutdownGracePeriod")},
		{"kubelet_shutdown_grace_period_critical_pods", to("kubelet.config.shutdownGracePeriodCriticalPods")},
		{"kubelet_config_extra_args", kubeletConfiguration()},
		{"kubelet_custom_flags", kubeletFlags()},
		{"kube_proxy_remove", either("kubeProxy.disabled=true", "")},
		{"kube_proxy_mode", to("kubeProxy.mode")},
		{"kube_proxy_strict_arp", either("kubeProxy.config.ipvs.strictARP=true", "")},
		{"kube_proxy_scheduler", to("kubeProxy.config.ipvs.scheduler")},
		{"kube_proxy_nodeport_addresses", to("kubeProxy.config.nodePortAddresses[]")},

		{"dns_mode", choose(cases{"coredns": "", "none": "addons.coreDNS.disabled=true"}, clusterDNS)},
		{"upstream_dns_servers", to("addons.coreDNS.upstream")},
		{"dns_min_replicas", to("addons.coreDNS.replicas")},
		{"dns_nodes_per_replica", unlessZero(to("addons.coreDNS.nodesPerReplica"))},
		{"enable_nodelocaldns", to("addons.nodeLocalDNS.enabled")},
		{"nodelocaldns_ip", to("addons.nodeLocalDNS.address")},
		{"metrics_server_enabled", either("", "addons.metricsServer.disabled=true")},
		{"metrics_server_replicas", to("addons.metricsServer.replicas")},
		{"ntp_enabled", either("timeSync.mode=chrony", "")},
		{"ntp_manage_config", notNeeded("implied by timeSync")},
		{"ntp_timezone", to("hostPreparation.timeZone")},
		{"ntp_servers", c.timeServers},
		{"additional_sysctl", func(f *field, n *node) {
			for _, item := range n.children() {
				if name, ok := item.get("name").text(); ok {
					if value, ok := item.get("value").text(); ok {
						f.at("hostPreparation.sysctls").child(name).set(value, item.find("name value")...)
					}
				}
			}
		}},

		{"kubeadm_certificate_key", notNeeded("Kubewright joins hosts with its own tokens and certificates")},
		{"bin_dir kube_config_dir kube_script_dir kube_manifest_dir kube_cert_dir kube_token_dir kube_users_dir " +
			"local_release_dir credentials_dir default_kubelet_config_dir kubeadm_patches_dir kube_owner " +
			"kube_cert_group", notNeeded(ownPaths)},
		{"retry_stagger kubeconfig_localhost* kubectl_localhost unsafe_show_logs", notNeeded(ownRollout)},
	}
}
