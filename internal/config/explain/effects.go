package explain

import (
	"slices"
	"strings"
)

// Effect describes how a changed field affects a running cluster. Its values appear in JSON output.
type Effect string

// The effects. EffectRules describes them.
const (
	Live         Effect = "live"
	Restart      Effect = "restart"
	Drain        Effect = "drain"
	Interruption Effect = "interruption"
	Replacement  Effect = "replacement"
	NewPods      Effect = "new-pods"
	NewNodes     Effect = "new-nodes"
	NewObjects   Effect = "new-objects"
	Reboot       Effect = "reboot"
	Refusal      Effect = "refusal"
	Restricted   Effect = "restricted"
)

// EffectRule lists the fields that have an effect.
type EffectRule struct {
	Effect Effect
	// Text completes the sentence "A change …".
	Text   string
	Fields []string
}

// EffectRules returns the effects of all fields. A field can have several. One that is not listed has the effects of
// its section, and a pool's or host's setting has those of the top-level setting. The sections network, kubeProxy and
// hosts are not listed, so that each new field in them needs a decision.
func EffectRules() []EffectRule {
	return []EffectRule{
		{Live, "restarts nothing", strings.Fields(`include deletionProtection ssh pools.name
			hostPreparation.sysctls network.routed backup upgrade rollout decryption hostPreparation.ulimits.nproc
			charts.timeout charts.after charts.images manifests.timeout manifests.after manifests.images adopted
			acceptRisks literalVariables`)},
		{Restart, "can restart the components that use it", strings.Fields(`hosts.address hosts.internalAddresses
			hosts.kubeletSANs hosts.pool hosts.roles hostPreparation.selinux hostPreparation.openFiles
			hostPreparation.ulimits hostPreparation timeSync runtime registries
			registry files kubernetesVersion versions versions.containerd endpoint network.nodeMask network.nodeMaskIPv6
			network.calico network.flannel network.flannel.backend network.mtu network.masquerade etcd
			etcd.external controlPlane apiServer apiServer.podSecurity controllerManager scheduler kubeProxy.config
			kubelet kubelet.clusterDNS kubelet.config certificates encryption encryption.provider audit
			monitoring addons addons.nodeLocalDNS patches manifests charts cloudProvider certificates.validity
			kubeProxy.metricsAddress runtime.name runtime.handlers encryption.resources certificates.authorities
			kubeProxy.mode endpoint.address endpoint.kind endpoint.local kubelet.kubeReserved kubelet.systemReserved
			runtime.root runtime.docker registry.dataDir hosts.labels pools.labels hosts.taints pools.taints`)},
		{Drain, "can evict or stop Pods", strings.Fields(`hosts.name hosts.roles hosts.pool hosts.taints pools.taints
			runtime.name kubernetesVersion network.policy kubelet.config kubelet.kubeReserved kubelet.systemReserved
			runtime.root network.calico`)},
		{Interruption, "can interrupt Pod traffic", strings.Fields(`hosts.address hosts.internalAddresses runtime.root
			network.plugin network.policy network.calico.encapsulation network.flannel.port kubeProxy.disabled
			kubeProxy.mode network.flannel.backend addons.loadBalancer.bgpPeers`)},
		{Replacement, "replaces the entry, which loses its data",
			strings.Fields(`hosts.name charts.name charts.namespace manifests.namespace registry.dataDir`)},
		{NewPods, "needs new Pods for its full effect", strings.Fields(`hostPreparation.selinux
			hostPreparation.openFiles hostPreparation.ulimits versions.runc versions.cni versions.containerd network.mtu
			apiServer.podSecurity kubelet.clusterDNS addons.nodeLocalDNS network.policy network.plugin
			network.flannel.backend network.calico.encapsulation`)},
		{NewNodes, "has its full effect only on new nodes",
			strings.Fields(`network.nodeMask network.nodeMaskIPv6 cloudProvider`)},
		{NewObjects, "applies to new certificates or volumes", strings.Fields(`certificates.algorithm
			certificates.validity certificates.authorityValidity addons.localStorage.directory`)},
		{Reboot, "can need a reboot", strings.Fields(`hostPreparation.openFiles hostPreparation.ulimits network.plugin
			network.policy network.calico.encapsulation network.flannel.backend network.masquerade kubeProxy.disabled
			kubeProxy.mode`)},
		{Restricted, "is refused in some cases", strings.Fields(`runtime.root runtime.docker runtime.crio network.plugin
			network.flannel.backend
			etcd.external controlPlane encryption.provider runtime.name runtime.handlers encryption.resources
			certificates.authorities kubeProxy.mode endpoint.address endpoint.kind endpoint.local hosts.roles
			hosts.pool kubernetesVersion name`)},
		{Refusal, "is refused", strings.Fields(`apiVersion kind endpoint.name network.podRanges
			network.serviceRanges network.dnsDomain network.calico.blockSize network.calico.blockSizeIPv6 etcd.dataDir
			etcd.clientPort etcd.peerPort etcd.events.dataDir etcd.events.clientPort etcd.events.peerPort
			etcd.external.prefix apiServer.port kubelet.rootDir addons.coreDNS.serviceAddress`)},
	}
}

// effectsOf returns the effects of the field at a path, or nil if no rule covers it. A field without a rule has the
// effects of its nearest section that has one. Failing that, a pool's or host's setting has the effects of the
// top-level setting.
func effectsOf(rules []EffectRule, path string) (effects []Effect) {
	for prefix := path; prefix != "" && effects == nil; prefix = prefix[:max(0, strings.LastIndex(prefix, "."))] {
		for _, rule := range rules {
			if slices.Contains(rule.Fields, prefix) {
				effects = append(effects, rule.Effect)
			}
		}
	}
	if section, rest, _ := strings.Cut(path, "."); effects == nil && (section == "pools" || section == "hosts") {
		return effectsOf(rules, rest)
	}
	return effects
}

// EffectText returns a sentence about the field's effects. It returns "" for a section.
func (f Field) EffectText() string {
	var texts []string
	for _, rule := range EffectRules() {
		if slices.Contains(f.Effects, rule.Effect) {
			texts = append(texts, rule.Text)
		}
	}
	if texts == nil {
		return ""
	}
	return "A change " + strings.Join(texts, ", and ") + "."
}
