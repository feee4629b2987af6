package status

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/probe/installed"
)

// setInstalled sets the result of the comparison with the records, on both workers.
func (w *world) setInstalled(result installed.Result, err error) {
	var found resource.Found
	found.Add(installed.Report{}.ID(), result, err)
	w.installed = map[string]resource.Found{"w1": found, "w2": found}
}

func differing(list ...installed.Difference) installed.Result {
	return installed.Result{Comparison: installed.Comparison{Differences: list}}
}

func TestDifferencesFromTheRecords(t *testing.T) {
	image := installed.Difference{Part: "image pause", State: installed.Missing, Essential: true}
	motd := installed.Difference{Part: "file /etc/motd", State: installed.Changed}
	ca := installed.Difference{Part: "CA ca", State: installed.Changed, Essential: true, Blocked: "move it away"}
	busy := differing(image, motd)
	busy.Busy = true
	var unknown installed.Result
	unknown.Unknown = []installed.Unknown{{Resource: resource.ID{Kind: "file", Name: "a"}, Why: "b"}}

	for name, c := range map[string]struct {
		result  installed.Result
		err     error
		healthy bool
		want    []string
	}{
		"intact":          {healthy: true},
		"busy and intact": {result: installed.Result{Busy: true}, healthy: true},
		"busy with drift": {result: installed.Result{Comparison: differing(motd).Comparison, Busy: true},
			healthy: true},
		"essential": {result: differing(image, motd),
			want: []string{"w1: image pause is missing, so Pods", `"kubewright apply"`, `"kubewright plan"`}},
		"other":      {result: differing(motd), healthy: true, want: []string{"w1, w2: file /etc/motd was changed"}},
		"blocked":    {result: differing(ca), want: []string{"move it away. Then run", "w2: CA ca was changed"}},
		"busy":       {result: busy, want: []string{"w1: could not check", "another run"}},
		"unobserved": {result: unknown, want: []string{"w1: could not check", "a: b"}},
		"failed":     {err: errors.New("damaged"), want: []string{"w1: could not check", "damaged"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.setInstalled(c.result, c.err)
			w.findsOnly(t, c.healthy, c.want...)
		})
	}
}

func TestUnitWithAFailingProbeIsReportedOnce(t *testing.T) {
	w := newWorld(t)
	w.setInstalled(differing(installed.Difference{Resource: systemd.Unit{Name: systemd.KubeletUnit}.ID(),
		Part: "unit kubelet.service", State: installed.NotRunning, Essential: true}), nil)
	w.unhealthy["w1"][systemd.UnitActive{Name: systemd.KubeletUnit}.ID().String()] =
		condition.New(condition.Inactive, "", "the probe fails")
	w.findsOnly(t, false, "w2: unit kubelet.service is not running", "w1: the probe fails")
}

func TestEqualNotesOfManyHostsShareAFinding(t *testing.T) {
	var notes []hostNote
	for i := range 5000 {
		notes = append(notes, hostNote{host: fmt.Sprint("w", i+1), message: "a is missing"})
	}
	var c checker
	c.addNotes(plan.Error, condition.InstallationDamaged, append(notes, hostNote{host: "x", message: "b"}))
	if len(c.list) != 2 || len(c.list[0].Message) > 80 || c.list[1].Host != "x" {
		t.Errorf("got %d findings, starting with %.200v; want a short one for all workers, and one for x",
			len(c.list), c.list[0])
	}
}

func TestEditedAddonsFail(t *testing.T) {
	proxy := kube.Ref{APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: "kube-system", Name: "kube-proxy"}
	dns := kube.Ref{APIVersion: "apps/v1", Kind: "Deployment", Namespace: "kube-system", Name: "coredns"}
	for _, c := range []struct {
		found workload.Misplaced
		want  []string
	}{
		{workload.Misplaced{Ref: proxy, Fields: []string{"nodeSelector"}, Nodes: []string{"virtual", "w2"}},
			[]string{"kube-proxy: it does not run on w2, because of an edit of its nodeSelector"}},
		{workload.Misplaced{Ref: proxy, Fields: []string{"affinity"}, Nodes: []string{"virtual"}}, nil},
		{workload.Misplaced{Ref: dns}, []string{"coredns: it was scaled to 0 replicas"}},
	} {
		w := newWorld(t)
		w.placement.Add(workload.PlacementReport{}.ID(), []workload.Misplaced{c.found}, nil)
		w.findsOnly(t, c.want == nil, c.want...)
	}
}

func TestEveryDiskOfAControlPlaneIsChecked(t *testing.T) {
	w := newWorld(t)
	report := assess.EnvironmentReports(w.cluster, w.hosts, dnsTime)["cp1"][0].(kubenode.PathsReport)
	for _, dir := range []string{"/var/log/kubernetes/audit", "/var/log", resource.Dir, w.cluster.Backup.Directory,
		w.cluster.Etcd.DataDir} {
		if !slices.Contains(report.Written, dir) {
			t.Errorf("the report covers %q; want also %s", report.Written, dir)
		}
	}
}
