package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// withCheckpoints gives all kubelets of a test cluster the default resource manager checkpoints. The kubelet on the
// named host is not running.
func withCheckpoints(t *testing.T, r alltest.Recorded, down string) all.Input {
	t.Helper()
	w := r.Input(t)
	for host := range r.Is {
		if f, there := w.Hosts[host]; there {
			f.Kubernetes.Checkpoints = alltest.DefaultCheckpoints()
			f.Kubernetes.Kubelet = host != down
			f.Kubernetes.Checkpoints.Down = host == down
			w.Hosts[host] = f
		}
	}
	return w
}

func TestDrainsForCheckpoints(t *testing.T) {
	const every, w2 = "cp1 cp2 cp3 w1 w2", "- {name: w2, address: 10.0.0.22, roles: [worker]}\n"
	running := alltest.Topologies(t)["running, nothing changes"]
	apart := alltest.Topologies(t)["running, new keys are trusted"].Is
	for _, c := range []struct {
		name                   string
		cluster                alltest.Recorded
		down, drained, removed string
	}{
		{"the policy", alltest.Recorded{File: running.File + alltest.StaticPolicy, Is: running.Is}, "", every, every},
		{"a reservation alone", alltest.Recorded{File: running.File + "kubelet: {kubeReserved: {cpu: '2'}}\n",
			Is: running.Is},
			"", "", ""},
		{"a kubelet crash-loops", alltest.Recorded{File: running.File + alltest.StaticPolicy, Is: running.Is}, "w1",
			"cp1 cp2 cp3 w2",
			every},
		{"one worker", alltest.Recorded{File: clustertest.PlanesFile + clustertest.WorkerFile + alltest.StaticPolicy,
			Is: running.Is}, "", "cp1 cp2 cp3",
			"cp1 cp2 cp3 w1"},
		{"standalone kubelets", alltest.Recorded{File: clustertest.DedicatedEtcdFile + w2 + alltest.StaticPolicy,
			Is: apart}, "", every,
			"cp1 cp2 cp3 e1 e2 e3 w1 w2"},
	} {
		steps, _ := all.Standard(clustertest.Everything())(withCheckpoints(t, c.cluster, c.down))
		var drained, removed []string
		for _, s := range steps {
			if host, ok := strings.CutPrefix(s.Name, "drain "); ok {
				drained = append(drained, host)
				if !waitsFor(steps, plan.StepID{Host: host, Name: "kubelet"}, s.StepID) {
					t.Errorf("%s: the kubelet of %s does not wait for its drain", c.name, host)
				}
				if c.name == "one worker" && !waitsFor(steps, s.StepID, plan.StepID{Host: "w1", Name: "kubelet"}) {
					t.Errorf("%s is drained while the settings are tried on w1", host)
				}
			}

			removes := func(r resource.Resource) bool { return r.ID().Kind == "checkpoints" }
			if slices.ContainsFunc(s.Resources, removes) {
				removed = append(removed, s.Host)
			}
		}

		slices.Sort(removed)
		if strings.Join(drained, " ") != c.drained || strings.Join(removed, " ") != c.removed {
			t.Errorf("%s: %q are drained, and checkpoints are removed on %q", c.name, drained, removed)
		}
	}
}

// Removing kubelet checkpoint files must work together with every other cluster change, even if an earlier apply left a
// kubelet stopped and without a checkpoint.
func TestOrderWhileCheckpointsGo(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	for name, r := range alltest.Topologies(t) {
		for _, down := range []string{"", "cp1", "e1", "w1"} {
			for _, r.Stage = range []rotation.Stage{"", rotation.Issued} {
				w := withCheckpoints(t, r, down)
				w.Cluster.Cluster.Kubelet.Config = map[string]any{"cpuManagerPolicy": "static"}
				if f, there := w.Hosts[down]; there {
					f.Kubernetes.Checkpoints.CPU = facts.Checkpoint{}
					w.Hosts[down] = f
				}
				steps, _ := all.Standard(clustertest.Everything())(w)
				if err := plan.Check(steps, all.Groups(w.Cluster)); err != nil {
					t.Errorf("%s, %q down, keys %q: %v", name, down, r.Stage, err)
				}
			}
		}
	}
}
