package policy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/policy"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// situation holds the inputs of a decision.
type situation struct {
	in       component.Context
	target   *bundle.Bundle
	observed policy.Observed
}

// A change modifies a situation.
type change func(*situation)

// running returns a running cluster of the nodes cp1 and w1, without an enforcer, after the given changes.
func running(t *testing.T, more string, changes ...change) situation {
	t.Helper()
	c := clustertest.LoadCluster(t, `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
`+more+"\n")
	s := situation{target: clustertest.Everything()}
	s.in = component.Context{Cluster: c, Running: true, Executor: "cp1", Bundle: bundle.NewSet(s.target),
		Hosts: map[string]facts.Host{}}
	for _, name := range []string{"cp1", "w1"} {
		s.in.Hosts[name] = facts.Host{Identity: facts.Identity{Cluster: "id"},
			Kubernetes: facts.Kubernetes{Joined: true, Formed: name == "cp1"}}
	}
	for _, modify := range changes {
		modify(&s)
	}
	return s
}

func (s situation) decide() policy.Decision {
	s.in.Cluster = s.in.Cluster.WithEnforcer(policy.Installed(s.in.Cluster, s.in.Hosts, s.observed.Found))
	return policy.Decide(s.in, s.target, s.observed)
}

func (s situation) steps() ([]plan.Step, []plan.Finding) {
	d := s.decide()
	s.in.Cluster = s.in.Cluster.WithEnforcer(d.Enforcer)
	onHosts, _ := policy.HostComponent(d).Steps(s.in)
	steps, findings := policy.Component(d).Steps(s.in)
	return append(onHosts, steps...), findings
}

func on(host string, modify func(*facts.Host)) change {
	return func(s *situation) {
		f := s.in.Hosts[host]
		modify(&f)
		s.in.Hosts[host] = f
	}
}

func newHost(host string) change { return on(host, func(f *facts.Host) { *f = facts.Host{} }) }

func hasRules(host string) change {
	return on(host, func(f *facts.Host) { f.Kubernetes.PolicyRules = true })
}

func lacksModule(module string) change {
	return on("w1", func(f *facts.Host) { f.MissingModules = []string{module} })
}

func hasCalico(record facts.Calico) change {
	return on("w1", func(f *facts.Host) { f.Kubernetes.Calico = &record })
}

func newCluster(s *situation) {
	newHost("cp1")(s)
	newHost("w1")(s)
	s.in.Running = false
}

func enforcing(s *situation) {
	on("cp1", func(f *facts.Host) { f.Kubernetes.EnforcesPolicies = true })(s)
	hasRules("cp1")(s)
	hasRules("w1")(s)
}

func policies(s *situation) {
	s.observed.Found.Count = 3
	s.observed.Found.Listed = []kubeapi.Policy{{Name: "shop/db", Pods: []string{"db-0", "db-1"}, MorePods: true},
		{Name: "shop/idle"}}
}

func withoutImage() *bundle.Bundle {
	b := clustertest.Everything()
	b.Parts = slices.DeleteFunc(b.Parts, func(p bundle.Part) bool { return p.ShortName() == "kubewright-policy" })
	return b
}

func olderBundle(s *situation) {
	s.target = withoutImage()
	upgrading(s)
}

func upgrading(s *situation)   { s.in.Bundle = bundle.NewSet(withoutImage()) }
func allowed(s *situation)     { s.observed.Allowed = true }
func limited(s *situation)     { s.observed.Limited = true }
func storedFile(s *situation)  { s.observed.StoredFile = true }
func queryFails(s *situation)  { s.observed.Failure = "timeout" }
func builtInRuns(s *situation) { s.observed.Found.BuiltIn = true }
func calicoRuns(s *situation)  { s.observed.Found.Calico = true }
func otherNode(s *situation)   { s.observed.Found.OtherNodes = []string{"guest"} }
func restoring(s *situation)   { s.in.Restore = &component.Restore{} }
func restored(s *situation)    { s.in.Restored = &component.Restored{} }
func unreachable(s *situation) { delete(s.in.Hosts, "w1") }

func TestDecide(t *testing.T) {
	const none, builtIn, calico = cluster.NoEnforcer, cluster.BuiltInEnforcer, cluster.CalicoEnforcer
	const listed = "shop/db (Pods db-0, db-1 and more); shop/idle (no Pods); and 1 more"
	besideFlannel := hasCalico(facts.Calico{})
	for _, c := range []struct {
		name, network string
		changes       []change
		want          cluster.Enforcer
		// says is part of the findings, or empty if there are none.
		says                 string
		keepsObjects, blocks bool
	}{
		{name: "new cluster", changes: []change{newCluster}, want: builtIn},
		{name: "no policies", network: "plugin: routed", want: builtIn},
		{name: "opted out", network: "policy: false", changes: []change{policies}, want: none},
		{name: "own plugin", network: "plugin: none", want: cluster.OwnPluginEnforcer},
		{name: "dormant", changes: []change{policies}, want: none, says: listed + ". Review"},
		{name: "dormant with true", network: "policy: true", changes: []change{policies}, want: none, says: listed},
		{name: "dormant and allowed", changes: []change{policies, allowed}, want: builtIn,
			says: listed + ". Overridden (--allow DormantPolicies)"},
		{name: "a worker cannot wake policies", changes: []change{policies, hasRules("w1")}, want: none, says: listed},
		{name: "failed query", changes: []change{queryFails, allowed}, want: none, says: "timeout", keepsObjects: true},

		{name: "on record", changes: []change{enforcing, policies}, want: builtIn},
		{name: "on record despite obstacles", want: builtIn,
			changes: []change{enforcing, queryFails, limited, lacksModule("nft_ct"), unreachable}},
		{name: "on record with an older bundle", network: "policy: true",
			changes: []change{enforcing, builtInRuns, olderBundle}, want: builtIn, says: "keeps running",
			keepsObjects: true},
		{name: "deleted with an older bundle", changes: []change{enforcing, olderBundle}, want: none,
			says: "bundle again"},
		{name: "new node with an older bundle", changes: []change{enforcing, builtInRuns, olderBundle, newHost("w1")},
			want: builtIn, says: "w1: the node cannot enforce", keepsObjects: true, blocks: true},
		{name: "new node in a restore with an older bundle", want: builtIn, says: "w1: the node cannot enforce",
			changes: []change{enforcing, builtInRuns, olderBundle, newHost("w1"), storedFile}, keepsObjects: true},
		{name: "turned off", network: "policy: false", changes: []change{enforcing}, want: none, says: "no longer"},
		{name: "turned off without a node", network: "policy: false", changes: []change{enforcing, unreachable},
			want: none, says: "no network on w1"},

		{name: "older bundle", changes: []change{olderBundle, policies, allowed}, want: none, says: "bundle again"},
		{name: "older bundle with true", network: "policy: true", changes: []change{newCluster, olderBundle},
			want: none, says: "bundle again", blocks: true},
		{name: "older bundle with a stored true", network: "policy: true", changes: []change{olderBundle, storedFile},
			want: none, says: "bundle again"},
		{name: "upgrade from an older bundle", network: "policy: true", changes: []change{upgrading}, want: none,
			says: "begins once"},
		{name: "node lacks a module", changes: []change{lacksModule("nft_ct")}, want: none, says: "w1: nft_ct"},
		{name: "node lacks another module", changes: []change{lacksModule(facts.IPSet)}, want: builtIn},
		{name: "new host lacks a module", changes: []change{newHost("w1"), lacksModule("nft_ct")}, want: builtIn},
		{name: "nft crashes", changes: []change{on("w1", func(f *facts.Host) { f.NftCrashes = true })}, want: none,
			says: "in the rules of w1"},
		{name: "limit", changes: []change{limited}, want: none, says: "without --limit"},
		{name: "unreachable node", changes: []change{unreachable}, want: none, says: "leaves out w1"},
		{name: "node from kubeadm", changes: []change{otherNode}, want: builtIn, says: "the Pods on guest"},

		{name: "Calico is kept", changes: []change{besideFlannel, policies}, want: calico},
		{name: "Calico is kept with true", network: "policy: true", changes: []change{besideFlannel}, want: calico},
		{name: "false removes Calico", network: "policy: false", changes: []change{besideFlannel, calicoRuns},
			want: none},
		{name: "a late node brings no Calico back", changes: []change{enforcing, besideFlannel}, want: builtIn},
		{name: "Calico is selected", network: "policy: true, calico: {typha: 1}", changes: []change{enforcing},
			want: calico, says: "until Calico has replaced"},
		{name: "Calico was the plugin", want: builtIn,
			changes: []change{hasCalico(facts.Calico{BlockSizes: map[string]int{"10.244.0.0/16": 26}}), calicoRuns}},

		{name: "restore begins on new hosts", changes: []change{newCluster, restoring}, want: none, keepsObjects: true},
		{name: "restore begins beside old workers", changes: []change{enforcing, newHost("cp1"), restoring},
			want: builtIn},
		{name: "restored enforcer", changes: []change{builtInRuns, policies}, want: builtIn},
		{name: "restored dormant policies", changes: []change{enforcing, restored, policies}, want: none, says: listed},
		{name: "restored without policies", changes: []change{enforcing, restored}, want: builtIn},
		{name: "restored Calico", network: "policy: true", changes: []change{calicoRuns, policies}, want: calico},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := running(t, "network: {"+c.network+"}", c.changes...).decide()
			if d.Enforcer != c.want || d.KeepsObjects != c.keepsObjects {
				t.Errorf("Enforcer, KeepsObjects = %s, %t; want %s, %t", d.Enforcer, d.KeepsObjects, c.want,
					c.keepsObjects)
			}
			blocks := len(clustertest.Blocking(d.Findings)) > 0
			if text := fmt.Sprint(d.Findings); !strings.Contains(text, c.says) ||
				(c.says == "") != (len(d.Findings) == 0) || blocks != c.blocks {
				t.Errorf("findings = %s, blocking: %t; want %q, %t", text, blocks, c.says, c.blocks)
			}
		})
	}
}

func TestSteps(t *testing.T) {
	for name, s := range map[string]situation{
		"enforced": running(t, "addons: {nodeLocalDNS: {enabled: true}}\n"+
			"apiServer: {extraArgs: {service-node-port-range: 20000+9}}", otherNode),
		"joining":    running(t, "", enforcing, builtInRuns, policies, newHost("w1")),
		"held-back":  running(t, "", policies),
		"turned-off": running(t, "network: {policy: false}", enforcing),
		"late-node":  running(t, "network: {plugin: none}", hasRules("w1")),
	} {
		t.Run(name, func(t *testing.T) {
			steps, findings := s.steps()
			plantest.Golden(t, name, steps, findings)
		})
	}
}

func TestUnknownEnforcerIsLeftAlone(t *testing.T) {
	if steps, _ := running(t, "", queryFails, hasRules("w1")).steps(); len(steps) > 0 {
		t.Errorf("after a failed query, the steps are %v; want none", steps)
	}
}
