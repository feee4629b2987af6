package status

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// withStaleData gives cp3 stale data of the given etcd member, so that etcd and the API server crash there.
func (w *world) withStaleData(member string) {
	listed := []facts.EtcdMember{{ID: "a1", Name: "cp1"}, {ID: "a2", Name: "cp2"}, {ID: "a3", Name: "cp3"}}
	for _, m := range listed {
		f := w.hosts[m.Name]
		f.Kubernetes.Etcd = facts.Etcd{Data: true, Log: true, DataMember: member}
		if e := &f.Kubernetes.Etcd; m.Name != "cp3" {
			e.DataMember = m.ID
			e.ID = m.ID
			e.Quorum = true
			e.Members = listed
		}
		w.hosts[m.Name] = f
	}

	w.members["cp3"] = etcd.Status{Unhealthy: "connection refused"}
	w.pods["cp3"][3].Unhealthy = condition.New(condition.Crashed, "etcd",
		"container etcd of etcd exited with code 0: no leader")
	w.pods["cp3"][0].Unhealthy = condition.New(condition.Crashed, "kube-apiserver",
		"container kube-apiserver of kube-apiserver exited with code 1")
}

func TestStatusSuggestsApplyOnlyForReplaceableMembers(t *testing.T) {
	for member, want := range map[string]bool{"old": true, "a2": false} {
		w := newWorld(t)
		w.withStaleData(member)
		findings := w.look().Findings
		suggests := slices.ContainsFunc(findings, func(f plan.Finding) bool {
			return strings.HasPrefix(f.Remedy, `"kubewright apply"`) ||
				strings.HasPrefix(f.Remedy, `Run "kubewright apply"`)
		})
		if findings[0].Kind != "stale-data" || suggests != want {
			t.Errorf("with the data of %s: got %v; want apply to be suggested: %t", member, findings, want)
		}
	}
}
