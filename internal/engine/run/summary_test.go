package run

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

func TestSummaryNamesAWorkloadOnlyAmongSeveral(t *testing.T) {
	a := workload.Rollout{Kind: "DaemonSet", Namespace: "ns", Name: "a"}
	b := workload.Rollout{Kind: "Deployment", Namespace: "ns", Name: "b"}
	const counts = "DaemonSet ns/a: 4 of 5 Pods are available"
	long := condition.Condition{Message: counts + "; Pod a-1 is starting", Summary: counts}
	for _, c := range []struct {
		probes []resource.Probe
		why    condition.Condition
		want   string
	}{
		{[]resource.Probe{a}, long, "4 of 5 Pods are available"},
		{[]resource.Probe{a, b}, long, counts},
		{[]resource.Probe{a}, condition.Condition{Message: "connection refused"}, ""},
	} {
		if got := summarize(c.probes, condition.Set{a.ID().String(): c.why}); got != c.want {
			t.Errorf("the summary of %q among %d probes is %q; want %q", c.why, len(c.probes), got, c.want)
		}
	}
}

func TestSummaryOfSeveralFailuresOnlyNamesThem(t *testing.T) {
	probes := []resource.Probe{systemd.HTTPAnswers{Name: "kube-apiserver"}, systemd.HTTPAnswers{Name: "kube-scheduler"}}
	unhealthy := condition.Set{}
	for _, p := range probes {
		unhealthy[p.ID().String()] = condition.Condition{Message: "connection refused"}
	}
	if got, want := summarize(probes, unhealthy), "kube-apiserver, kube-scheduler not healthy yet"; got != want {
		t.Errorf("the summary is %q; want %q", got, want)
	}
}
