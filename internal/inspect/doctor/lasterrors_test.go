package doctor

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

func TestUnknownCausesSelectTheLogsOfTheFailingComponents(t *testing.T) {
	const node = "[{kubelet.service} {containerd.service}]"
	warning := failure(condition.NotReady, "w1", "", "")
	warning.Severity = plan.Warning
	for name, c := range map[string]struct {
		finding plan.Finding
		want    string
	}{
		"a NotReady node":  {failure(condition.NotReady, "w1", "", ""), "map[w1:" + node + "]"},
		"no Pod starts":    {failure(condition.PodStartFailed, "w1", "", ""), "map[w1:" + node + "]"},
		"a unit":           {failure(condition.Inactive, "w1", "a.service", ""), "map[w1:[{a.service}]]"},
		"a static Pod":     {failure(condition.NotReady, "cp1", "etcd", ""), "map[cp1:[{kube-system/etcd}]]"},
		"a known cause":    {failure(condition.CorruptStore, "w1", "containerd.service", ""), "map[]"},
		"a warning":        {warning, "map[]"},
		"an unlisted node": {failure(condition.NotReady, "other", "", ""), "map[]"},
		"an add-on": {causedBy("", "w2", failure(condition.NotReady, "", "Deployment kube-system/coredns", "")),
			"map[w2:[{kube-system/coredns}]]"},
		"no Services": {failure(condition.ServicesUnreachable, "w1", "", ""),
			"map[w1:[{kube-system/kube-proxy} {kube-flannel/kube-flannel-ds} {kube-system/kubewright-policy}]]"},
	} {
		v := newMeasured(t).survey()
		d := v.diagnosis(status.Status{Findings: []plan.Finding{c.finding}})
		if got := fmt.Sprint(v.errorsReports(d.withoutKnownCause())); got != c.want {
			t.Errorf("%s: errorsReports() = %s; want %s", name, got, c.want)
		}
	}
}

func TestErrorsThatAFindingQuotesAreNotRepeated(t *testing.T) {
	findings := []plan.Finding{{Host: "w1", Message: `w1 cannot start Pods: dial: connection refused: runc create ` +
		`failed: expected cgroupsPath to be of format "slice:prefix:name" for systemd cgroups, got "/pod1" instead`}}
	const cause = `expected cgroupsPath to be of format "slice:prefix:name" for systemd cgroups, got "/pod2" instead`
	others := []string{"dial unix /run/nri.sock: connection refused", "copy shim log: file already closed"}
	logged := append([]string{"RunPodSandbox failed: " + cause, fmt.Sprintf("Error syncing pod: %q", "runc: "+cause)},
		others...)

	if got := withoutQuoted(logged, "w1", findings); !slices.Equal(got, others) {
		t.Errorf("withoutQuoted() = %q; want %q", got, others)
	}
	if got := withoutQuoted(logged, "w2", findings); !slices.Equal(got, logged) {
		t.Errorf("withoutQuoted() for another host = %q; want all errors", got)
	}
}
