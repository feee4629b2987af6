package converge

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/checkpoint"
)

const staticPolicy = "kubelet: {kubeReserved: {cpu: 500m}, config: {cpuManagerPolicy: static}}\n"

// defaultCheckpoints returns the checkpoints of a kubelet with default resource manager settings.
func defaultCheckpoints() facts.Checkpoints {
	return facts.Checkpoints{CPU: facts.Checkpoint{Policy: "none"}, Memory: facts.Checkpoint{Policy: "None"},
		Configured: checkpoint.ManagersOf()}
}

// withCheckpoints gives all kubelets of a test cluster the default resource manager checkpoints. The kubelet on the
// named host is not running.
func withCheckpoints(t *testing.T, r recorded, down string) Input {
	t.Helper()
	w := r.input(t)
	for host := range r.is {
		if f, there := w.Hosts[host]; there {
			f.Kubernetes.Checkpoints = defaultCheckpoints()
			f.Kubernetes.Kubelet, f.Kubernetes.Checkpoints.Down = host != down, host == down
			w.Hosts[host] = f
		}
	}
	return w
}

func TestDrainsForCheckpoints(t *testing.T) {
	const all, w2 = "cp1 cp2 cp3 w1 w2", "- {name: w2, address: 10.0.0.22, roles: [worker]}\n"
	running := topologies(t)["running, nothing changes"]
	apart := topologies(t)["running, new keys are trusted"].is
	for _, c := range []struct {
		name                   string
		cluster                recorded
		down, drained, removed string
	}{
		{"the policy", recorded{file: running.file + staticPolicy, is: running.is}, "", all, all},
		{"a reservation alone", recorded{file: running.file + "kubelet: {kubeReserved: {cpu: '2'}}\n", is: running.is},
			"", "", ""},
		{"a kubelet crash-loops", recorded{file: running.file + staticPolicy, is: running.is}, "w1", "cp1 cp2 cp3 w2",
			all},
		{"one worker", recorded{file: planesFile + workerFile + staticPolicy, is: running.is}, "", "cp1 cp2 cp3",
			"cp1 cp2 cp3 w1"},
		{"standalone kubelets", recorded{file: dedicatedEtcdFile + w2 + staticPolicy, is: apart}, "", all,
			"cp1 cp2 cp3 e1 e2 e3 w1 w2"},
	} {
		steps, _ := Standard(everything())(withCheckpoints(t, c.cluster, c.down))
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
	for name, r := range topologies(t) {
		for _, down := range []string{"", "cp1", "e1", "w1"} {
			for _, r.stage = range []rotation.Stage{"", rotation.Issued} {
				w := withCheckpoints(t, r, down)
				w.Cluster.Kubelet.Config = map[string]any{"cpuManagerPolicy": "static"}
				if f, there := w.Hosts[down]; there {
					f.Kubernetes.Checkpoints.CPU = facts.Checkpoint{}
					w.Hosts[down] = f
				}
				steps, _ := Standard(everything())(w)
				if err := plan.Check(steps, groups(w.Cluster)); err != nil {
					t.Errorf("%s, %q down, keys %q: %v", name, down, r.stage, err)
				}
			}
		}
	}
}
