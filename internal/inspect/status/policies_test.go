package status

import (
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

func TestPolicyFindings(t *testing.T) {
	enforcing := facts.Kubernetes{EnforcesPolicies: true, PolicyRules: true}
	guest := []string{"guest"}
	for _, c := range []struct {
		name, network string
		has           facts.Kubernetes
		found         kubeapi.Policies
		want          string
	}{
		{"enforced", "", enforcing, kubeapi.Policies{Count: 1, BuiltIn: true}, ""},
		{"Calico", "", facts.Kubernetes{Calico: &facts.Calico{}}, kubeapi.Policies{Count: 1, Calico: true}, ""},
		{"own plugin", "plugin: none", facts.Kubernetes{}, kubeapi.Policies{Count: 1}, ""},
		{"undecided", "", facts.Kubernetes{}, kubeapi.Policies{Count: 1}, "wrong DormantPolicies;"},
		{"pending", "", facts.Kubernetes{}, kubeapi.Policies{}, "warning PolicyUnenforced;"},
		{"opted out", "policy: false", facts.Kubernetes{}, kubeapi.Policies{}, ""},
		{"opted out with policies", "policy: false", facts.Kubernetes{}, kubeapi.Policies{Count: 1},
			"warning PolicyUnenforced;"},
		{"false is not applied", "policy: false", enforcing, kubeapi.Policies{Count: 1, BuiltIn: true}, ""},
		{"rules are left", "policy: false", enforcing, kubeapi.Policies{}, "wrong PolicyRulesLeft;"},
		{"other node", "", enforcing, kubeapi.Policies{OtherNodes: guest}, ""},
		{"other node with policies", "", enforcing, kubeapi.Policies{Count: 1, OtherNodes: guest},
			"wrong PolicyUnenforced;"},
	} {
		c.has.Formed = true
		hosts := map[string]facts.Host{"cp1": {Kubernetes: c.has}}
		checker := &checker{statusData: &statusData{hosts: hosts, policies: &c.found,
			cluster: inventory.Resolve(clustertest.RingCluster(t, "network: {"+c.network+"}\n"), hosts)}}
		checker.addPolicyFindings()
		got := ""
		for _, f := range checker.list {
			got += fmt.Sprintf("%s %s;", f.Severity, f.Reason)
		}
		if got != c.want {
			t.Errorf("%s: findings = %q; want %q", c.name, got, c.want)
		}
	}
}
