package importer

import (
	"slices"
	"strconv"
	"strings"
)

// optionalAddons lists the add-ons that kubespray installs only if NAME_enabled is true.
const optionalAddons = "argocd cephfs_provisioner cert_manager dashboard gateway_api helm ingress_alb ingress_nginx " +
	"krew kube_vip local_path_provisioner local_volume_provisioner metallb node_feature_discovery ntp rbd_provisioner"

// ignoreDisabledAddons reports as not needed the switches that are off, such as metallb_enabled: false, and the other
// variables of their add-ons, such as metallb_ip_range. It hides those other variables from later rules, but not the
// switches.
func ignoreDisabledAddons(vars *node) {
	disabled := map[string]bool{}
	for addon := range strings.FieldsSeq(optionalAddons) {
		disabled[addon] = vars.get(addon+"_enabled") == nil // these add-ons are off by default
	}

	for _, n := range vars.find("*_enabled enable_* deploy_* kube_network_plugin_multus kube_oidc_auth") {
		if n.isFalse() {
			n.explain(NotNeeded, isDisabled)
			addon := strings.TrimPrefix(strings.TrimPrefix(n.name, "enable_"), "deploy_")
			disabled[strings.TrimSuffix(strings.TrimSuffix(addon, "_enabled"), "_auth")] = true
		}
	}

	const longestAddon = 64
	for _, n := range vars.children() {
		// A variable belongs to an add-on if its name starts with ADDON_, so try the prefix before each underscore.
		for i := range min(len(n.name), longestAddon) {
			// registry_host is the source of all images, not a setting of the registry add-on.
			if n.name[i] == '_' && disabled[n.name[:i]] && n.reason == "" && n.name != "registry_host" {
				n.ignored = true
				n.explain(NotNeeded, isDisabled)
			}
		}
	}
}

// sampleDefaults lists variables that kubespray's sample inventory sets and the importer has no rule for, with their
// defaults.
const sampleDefaults = "allow_unsupported_distribution_setup=false calico_cni_name=k8s-pod-network " +
	"enable_nat_default_gateway=true k8s_image_pull_policy=IfNotPresent kube_log_level=2 kube_token_auth=false " +
	"kube_webhook_authorization=false kube_webhook_token_auth=false " +
	"kube_webhook_token_auth_url_skip_tls_verify=false loadbalancer_apiserver_healthcheck_port=8081 " +
	"loadbalancer_apiserver_port=6443 loadbalancer_apiserver_type=nginx ndots=2 no_proxy_exclude_workers=false " +
	"nodelocaldns_bind_metrics_host_ip=false nodelocaldns_health_port=9254 nodelocaldns_second_health_port=9256 " +
	"remove_anonymous_access=false resolvconf_mode=host_resolvconf resolvconf_mode=docker_dns " +
	"sysctl_ignoreerrors=false volume_cross_zone_attachment=false"

// sampleTemplates matches the templates by which the sample inventory derives a variable from others. Each alternative
// starts with the variable's name.
var sampleTemplates = lazyRegexp(`^(dns_domain=\{\{ *cluster_name *\}\}$|` +
	`(kube_apiserver_ip|skydns_server|skydns_server_secondary)=\{\{ *kube_service_|` +
	`kube_proxy_nodeport_addresses=\{%-? if kube_proxy_nodeport_addresses_cidr is defined)`)

// ignoreSampleDefaults reports the variables that are unchanged from kubespray's sample inventory as not needed.
func ignoreSampleDefaults(vars *node) {
	defaults := strings.Fields(sampleDefaults)
	for _, n := range vars.children() {
		value := n.peek()
		if n.isTrue() || n.isFalse() {
			value = strconv.FormatBool(n.isTrue())
		}
		if sampleTemplates().MatchString(n.name + "=" + n.raw) {
			n.ignored = true
			n.explain(NotNeeded, "it is derived from other variables, as in kubespray's sample inventory")
		} else if slices.Contains(defaults, n.name+"="+value) {
			n.explain(NotNeeded, toolDefault)
		}
	}
}
