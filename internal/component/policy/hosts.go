package policy

import (
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// HostStep prepares a host for the built-in enforcer, and RemovalStep removes the enforcer's rules from a node.
const (
	HostStep    = "NetworkPolicy settings"
	RemovalStep = "NetworkPolicy rules removed"
)

// bootUnit loads podnetwork.PolicyBootFile, which exists while the cluster has NetworkPolicies.
const bootUnit = "kubewright-policy-boot.service"

// hostSteps returns the steps that record the decision to enforce, and prepare the nodes. They run before any cluster
// component. An interrupted first apply therefore leaves no cluster without the record, in which the user's new
// policies would count as dormant.
func (d Decision) hostSteps(in component.Context) ([]plan.Step, []plan.Finding) {
	if in.Cluster.Enforcer() != cluster.BuiltInEnforcer {
		return nil, nil
	}
	isCore := map[string]bool{}
	for _, h := range in.Cluster.CoreHosts() {
		isCore[h.Name] = true
	}

	var steps []plan.Step
	for _, h := range in.Reachable(in.Cluster.Hosts) {
		var resources []resource.Resource
		if isCore[h.Name] {
			resources = append(resources, files.NewFile(facts.PoliciesEnforcedFile,
				"NetworkPolicies are enforced until the cluster file sets network.policy: false.\n"))
		}
		if in.Cluster.IsNode(h) {
			rules := podnetwork.PolicyRules{BlocksPods: d.HasPolicies && !in.Hosts[h.Name].Kubernetes.Joined}
			resources = append(resources, rules, bootUnitFile(hostimage.Nft(in, h)),
				systemd.Unit{Name: bootUnit, Enabled: true})
		}
		if len(resources) > 0 {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: HostStep}, Resources: resources,
				Order: plan.Order{Requires: in.First(h.Name), Provides: []plan.Goal{component.Prepared(h.Name)}}})
		}
	}
	return steps, nil
}

// bootUnitFile returns the unit that blocks Pod traffic from boot until the enforcer runs. It runs after the services
// that flush the ruleset, and also when the kubelet starts, for a node that joins. The rules refuse to replace those
// of a running enforcer, which is not a failure.
func bootUnitFile(nft string) files.File {
	return files.NewFile("/etc/systemd/system/"+bootUnit, files.Header+`: put more beside it with "systemctl edit".
[Unit]
Description=Block Pod traffic until NetworkPolicies are enforced
ConditionPathExists=`+podnetwork.PolicyBootFile+`
After=nftables.service firewalld.service ufw.service
Before=kubelet.service containerd.service crio.service docker.service

[Service]
Type=oneshot
ExecStart=/bin/sh -c '`+nft+` -f `+podnetwork.PolicyBootFile+` || `+nft+` list table ip kubewright_policy >/dev/null'

[Install]
WantedBy=multi-user.target kubelet.service
`)
}

// removalSteps returns the steps that remove the enforcer's rules from the nodes that still have them, once the given
// step has deleted its DaemonSet. They run on all nodes at once, and do not wait for the usual removal of orphans,
// because the rules block new Pods.
func removalSteps(in component.Context, deletion plan.StepID) (steps []plan.Step) {
	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		if in.Hosts[h.Name].Kubernetes.PolicyRules {
			steps = append(steps, plan.Step{
				StepID:    plan.StepID{Host: h.Name, Name: RemovalStep},
				Resources: []resource.Resource{podnetwork.PolicyRules{Gone: true}},
				// The runtime must respond, and drains must wait: evicted Pods would be blocked on their new nodes.
				Order: plan.Order{Requires: []plan.Prerequisite{plan.After(deletion)},
					Needs: []plan.Goal{component.Images(h.Name)}, Provides: []plan.Goal{component.Networked}},
			})
		}
	}
	return steps
}
