package network

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// The steps and files of WireGuard on a node.
const (
	guardStep           = "WireGuard"
	cutoverStep         = "WireGuard routes"
	previousBackendStep = "previous flannel backend"

	guardUnit        = "kubewright-wireguard.service"
	wireGuardKeyFile = facts.WireGuardKeyDir + "/private.key"
)

// wireGuardOverhead is the number of bytes that flannel reserves for WireGuard, over either IP family.
const wireGuardOverhead = 80

// WireGuard returns the component that keeps Pod traffic from leaving a node unencrypted, and that switches a running
// cluster to or from flannel's WireGuard backend.
//
// A switch to WireGuard builds the new path before it removes the old one, and each stage waits for all nodes: they get
// their keys and guards, flannel is replaced, they remove their old routes, and last they stop accepting VXLAN. Pods
// stay connected if the switch stops between any two stages.
func WireGuard() component.Component {
	return component.Component{Name: "WireGuard", Steps: wireGuardSteps, Probes: wireGuardProbes}
}

// guardedNodes is reached when the nodes that are about to switch can run WireGuard.
func guardedNodes() plan.Goal { return plan.Goal{Name: "WireGuard on all nodes"} }

// encryptingNodes is reached when no node sends Pod traffic through VXLAN any more.
func encryptingNodes() plan.Goal { return plan.Goal{Name: "WireGuard routes on all nodes"} }

func wireGuardProbes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if !c.EncryptsPodTraffic() || !c.IsNode(h) {
		return nil
	}
	return append([]resource.Probe{encryptedRoutes(c)}, serviceFilterProbes()...)
}

func encryptedRoutes(c *cluster.Cluster) resource.Probe {
	return podnetwork.Encrypted{Ranges: cluster.Prefixes(c.Network.PodRanges)}
}

func wireGuardSteps(in component.Context) (steps []plan.Step, findings []plan.Finding) {
	c := in.Cluster
	for _, h := range in.Reachable(c.Nodes()) {
		switch {
		case c.EncryptsPodTraffic():
			steps = append(steps, serviceFilter(in, h), guard(in, h), cutover(in, h), vxlanRemoval(in, h))
		case in.Hosts[h.Name].PodNetwork.Guarded():
			steps = append(steps, wireGuardRemoval(in, h))
		}
	}
	return steps, slices.Concat(switchWarnings(in), tunnelPortConflicts(in), serviceFilterObstacles(in))
}

// guard returns the step that prepares a node for WireGuard. The key comes last: flannel's Pod cannot start without it,
// and so never runs on a node without the Service filter and the blackhole routes.
func guard(in component.Context, h v1alpha1.Host) plan.Step {
	c := in.Cluster
	step := plan.Step{StepID: plan.StepID{Host: h.Name, Name: guardStep}}
	step.Requires = []plan.Prerequisite{plan.After(plan.StepID{Host: h.Name, Name: serviceFilterStep})}
	if f := in.Hosts[h.Name]; f.Kubernetes.Joined && !hasWireGuard(f.PodNetwork) {
		step.Provides = []plan.Goal{guardedNodes()}
	}

	// The kernel would load the module on demand. Loading it here fails before flannel changes, as in FIPS mode.
	if !slices.Contains(c.PreparationOf(h).KernelModules, facts.WireGuardModule) {
		step.Resources = append(step.Resources, kernel.Module{Name: facts.WireGuardModule, Stays: true})
	}
	unitFile := files.NewFile(facts.UnitDir+"/"+guardUnit, guardService(c))
	step.Resources = append(step.Resources, unitFile,
		systemd.Unit{Name: guardUnit, Active: true, Enabled: true, ReloadOn: []resource.ID{unitFile.ID()}},
		podnetwork.Guard{Unit: guardUnit, Ranges: cluster.Prefixes(c.Network.PodRanges)},
		files.Directory{Path: facts.WireGuardKeyDir, Mode: 0o700, Purge: true},
		podnetwork.WireGuardKey{Path: wireGuardKeyFile})
	return step
}

// guardService returns the unit that adds the blackhole routes. Routes outlast a flush of the firewall's rules, and
// systemd-networkd spares those of the protocol "kernel". Without the default dependencies, the unit is not stopped in
// a shutdown, in which Pods may outlive flannel. It also makes the kubelet wait for the Service filter.
func guardService(c *cluster.Cluster) string {
	var commands strings.Builder
	for _, cidr := range c.Network.PodRanges {
		route := fmt.Sprintf("blackhole %s proto kernel metric %d\n", cidr, facts.GuardMetric)
		commands.WriteString("ExecStart=/usr/bin/env ip route replace " + route)
		commands.WriteString("ExecReload=/usr/bin/env ip route replace " + route)
		commands.WriteString("ExecStop=-/usr/bin/env ip route delete " + route)
	}

	return files.Header + `: put more beside it with "systemctl edit".
[Unit]
Description=Routes that drop Pod traffic while WireGuard is down
DefaultDependencies=no
After=sysinit.target ` + serviceFilterUnit + `
Before=kubelet.service

[Service]
Type=oneshot
RemainAfterExit=yes
` + commands.String() + `
[Install]
WantedBy=multi-user.target
`
}

// afterFlannel returns the order of a step that needs flannel's new Pods on all nodes.
func afterFlannel(in component.Context) plan.Order {
	return plan.Order{Requires: []plan.Prerequisite{plan.After(plan.StepID{Host: in.Executor, Name: Step})}}
}

// cutover returns the step that moves a node's outgoing Pod traffic to WireGuard. It has no disruption group, because
// with strict reverse path filtering, a node drops the packets of nodes that use the other backend.
func cutover(in component.Context, h v1alpha1.Host) plan.Step {
	c := in.Cluster
	link := facts.WireGuardLink
	if v4, _ := families(c.Network); !v4 {
		link = facts.WireGuardLinkV6
	}

	step := plan.Step{StepID: plan.StepID{Host: h.Name, Name: cutoverStep}, Order: afterFlannel(in),
		Resources: []resource.Resource{podnetwork.Cutover{Link: link, Ranges: cluster.Prefixes(c.Network.PodRanges)}}}
	step.Requires = append(step.Requires, plan.After(plan.StepID{Host: h.Name, Name: guardStep}))
	step.Together = podnetwork.Cutover{}.ID()
	step.Ensures = []resource.Probe{encryptedRoutes(c)}
	if len(in.Hosts[h.Name].PodNetwork.Tunnels) > 0 {
		step.Provides = []plan.Goal{encryptingNodes()}
	}
	return step
}

// vxlanRemoval returns the step after which a node no longer accepts VXLAN packets.
func vxlanRemoval(in component.Context, h v1alpha1.Host) plan.Step {
	return plan.Step{StepID: plan.StepID{Host: h.Name, Name: previousBackendStep},
		Resources: []resource.Resource{podnetwork.PreviousBackend{Links: []string{facts.VXLANLink, facts.VXLANLinkV6}}},
		Order: plan.Order{Requires: []plan.Prerequisite{plan.After(plan.StepID{Host: h.Name, Name: cutoverStep})},
			Needs: []plan.Goal{encryptingNodes()}}}
}

// wireGuardRemoval returns the step that lets a node's Pod traffic take other routes again. The guard's unit would
// remove its routes only at the end of the apply, but the routed plugin needs the default route before that.
func wireGuardRemoval(in component.Context, h v1alpha1.Host) plan.Step {
	previous := podnetwork.PreviousBackend{Guarded: cluster.Prefixes(in.Cluster.Network.PodRanges)}
	if in.Cluster.Network.Plugin != v1alpha1.NoPlugin { // the user's own flannel would use the same names
		previous.Links = []string{facts.WireGuardLink, facts.WireGuardLinkV6}
	}
	if raisesPodMTU(in, h) {
		previous.Bridge = bridge
		previous.PodMTU = newPodMTU(in, h)
	}
	return plan.Step{StepID: plan.StepID{Host: h.Name, Name: previousBackendStep}, Order: afterFlannel(in),
		Resources: []resource.Resource{previous}, Disruption: plan.Disruption{Together: previous.ID()}}
}

// raisesPodMTU reports whether a node switches from WireGuard to a network that keeps its Pods on the same bridge.
func raisesPodMTU(in component.Context, h v1alpha1.Host) bool {
	plugin := in.Cluster.Network.Plugin
	keepsBridge := plugin == v1alpha1.Flannel || plugin == v1alpha1.Routed
	return keepsBridge && !in.Cluster.EncryptsPodTraffic() && in.Hosts[h.Name].PodNetwork.Guarded()
}

// wireGuardBackend returns the backend's part of net-conf.json. With dual stack, one tunnel between the nodes' first
// addresses carries both IP families, so that only one port must be open. flanneld supports that mode only there.
func wireGuardBackend(c *cluster.Cluster) flannelBackend {
	port := c.Network.Flannel.Port
	backend := flannelBackend{Type: v1alpha1.WireGuard, ListenPort: port, ListenPortV6: port}
	switch v4, v6 := families(c.Network); {
	case v4 && v6 && c.IPv6First():
		backend.Mode = "ipv6"
	case v4 && v6:
		backend.Mode = "ipv4"
	}
	if c.Network.MTU > 0 {
		backend.MTU = c.Network.MTU + wireGuardOverhead // flannel subtracts the overhead again
	}
	return backend
}

// keyAccess holds the parts of flannel's Pod that give it the node's key. They are nil without WireGuard.
type keyAccess struct {
	variable *corev1.EnvVar
	mount    *corev1.VolumeMount
	volume   *corev1.Volume
}

func wireGuardKeyAccess(c *cluster.Cluster) keyAccess {
	if !c.EncryptsPodTraffic() {
		return keyAccess{}
	}
	const name = "wireguard-key"
	file := &corev1.HostPathVolumeSource{Path: wireGuardKeyFile, Type: new(corev1.HostPathFile)}
	return keyAccess{
		variable: &corev1.EnvVar{Name: "WIREGUARD_KEY_FILE", Value: wireGuardKeyFile},
		mount:    &corev1.VolumeMount{Name: name, MountPath: wireGuardKeyFile, ReadOnly: true},
		volume:   &corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{HostPath: file}},
	}
}
