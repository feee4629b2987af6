package status

import (
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

func TestPoliciesOfCoreDNSAreNamed(t *testing.T) {
	const denied = "all queries to CoreDNS are denied by NetworkPolicy kube-system/p"
	const restricted = "the traffic of CoreDNS is restricted by NetworkPolicy kube-system/p"
	for name, c := range map[string]struct {
		access   kube.Access
		missed   []TargetKind
		healthy  bool
		findings []string
	}{
		"default deny":             {access: kube.Closed, findings: []string{denied}},
		"some Pods may query":      {access: kube.OpenToSome, missed: []TargetKind{PodTarget}, healthy: true},
		"this Pod may not":         {kube.OpenToSome, []TargetKind{DNSTarget}, true, []string{restricted}},
		"all may, but DNS is down": {kube.OpenToAll, []TargetKind{DNSTarget}, false, []string{restricted}},
		"the API is down":          {kube.OpenToSome, []TargetKind{APITarget}, false, []string{"cannot reach the API"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.cluster = w.cluster.WithEnforcer(cluster.BuiltInEnforcer)
			w.probes.targets = kubeapi.PodTargets{Pods: coreDNS(),
				DNS: kubeapi.DNSAccess{Policies: []string{"kube-system/p"}, Access: c.access}}
			for i := range w.probes.targets.Pods {
				w.probes.targets.Pods[i].Shielded = c.access != kube.OpenToAll
			}
			w.probeFrom("shop", map[string][]TargetKind{"w1": c.missed})
			w.findsOnly(t, c.healthy, c.findings...)
		})
	}
}
