package e2e

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// podNetwork runs status and returns the result. It logs the Pod network summary and the findings.
func (o operator) podNetwork(t *testing.T) status.Status {
	t.Helper()
	r := o.run(t, "status", "--output", "json")
	var s status.Status
	if err := json.Unmarshal([]byte(r.stdout), &s); err != nil {
		t.Fatalf("cannot parse the output of status: %v\n%s%s", err, r.stdout, r.stderr)
	}
	testlog.Printf(t, "Pod network: %s", s.PodNetwork.Text())
	for _, f := range s.Findings {
		testlog.Printf(t, "%s %s: %s\n%s", f.Kind, f.Host, f.Message, f.Remedy)
	}

	if s.Healthy != (r.code == 0) {
		t.Errorf("status exits with %d, but Healthy is %t", r.code, s.Healthy)
	}
	return s
}

// breakPodNetwork breaks the Pod network on one node in ways that users do, and checks that Kubewright reports it.
func (o operator) breakPodNetwork(t *testing.T) {
	s := o.podNetwork(t)
	i := slices.IndexFunc(s.PodNetwork.From, func(n status.NodeReachStatus) bool {
		return n.Node != "m1" && n.State == status.Healthy && !n.FromHost
	})
	if !s.Healthy || i < 0 || s.PodNetwork.Asked < 2 || s.PodNetwork.Pods.Reached != s.PodNetwork.Asked {
		t.Fatalf("for a new cluster, status reports %+v, %+v", s.PodNetwork, s.Findings)
	}
	node := s.PodNetwork.From[i].Node
	said := func(s status.Status, kind condition.Kind) {
		t.Helper()
		is := func(f plan.Finding) bool { return f.Host == node && f.Kind == kind }
		if s.Healthy || !slices.ContainsFunc(s.Findings, is) {
			t.Errorf("status has no finding for %s of kind %s: %+v", node, kind, s.Findings)
		}
	}

	// A site firewall drops all traffic from Pods to other nodes.
	o.on(t, node, "nft add table inet site && "+
		"nft 'add chain inet site forward { type filter hook forward priority 10; }' && "+
		`nft 'add rule inet site forward ip saddr 10.244.0.0/16 oifname "flannel.1" drop'`)
	said(o.podNetwork(t), "pod-firewall")
	d := o.diagnosed(t, map[string]string{"a firewall keeps Pods from other nodes": node})
	if !slices.ContainsFunc(d.Causes, func(c doctor.Cause) bool {
		return len(c.Explains) > 0 && strings.Contains(c.Evidence[0].Message, "table inet site, chain forward: ")
	}) {
		t.Errorf("doctor does not name the firewall rule as a cause: %+v", d.Causes)
	}
	if r := o.run(t, "apply", "--yes"); r.code != 1 ||
		!strings.Contains(r.lastError(), node+": Pods on this node cannot reach Pods on ") {
		t.Errorf("apply exits with %d and says:\n%s", r.code, r.stderr)
	} else {
		testlog.Print(t, r.lastError())
	}
	o.on(t, node, "nft delete table inet site")
	if s := o.podNetwork(t); !s.Healthy {
		t.Errorf("without the firewall, status says %+v", s.Findings)
	}

	// Stop kube-proxy everywhere, and delete its rules on one node.
	o.kube(t, "-n kube-system patch daemonset kube-proxy --patch "+
		`'{"spec": {"template": {"spec": {"nodeSelector": {"nowhere": "true"}}}}}'`)
	o.kube(t, "-n kube-system wait pod --for=delete --selector=k8s-app=kube-proxy --timeout=60s")
	o.on(t, node, "nft list tables | grep kube-proxy | "+
		"while read -r _ family name; do nft delete table $family $name; done")
	said(o.podNetwork(t), "services")
	o.diagnosed(t, map[string]string{"Services do not work on some nodes": node})

	// apply reverts the manual change, and returns once Services work again.
	o.must(t, "apply", "--yes")
	if s := o.podNetwork(t); !s.Healthy {
		t.Errorf("after apply, status says %+v", s.Findings)
	}
}
