package all_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// raise sets the given etcd alarms on all members of both etcd clusters.
func raise(w all.Input, alarms ...string) {
	for name, f := range w.Hosts {
		f.Kubernetes.Etcd.Alarms, f.Kubernetes.Events.Alarms = alarms, alarms
		w.Hosts[name] = f
	}
}

// Freeing space in a full etcd must work together with every other cluster change, any of which may need to write to
// etcd.
func TestOrderWhileEtcdIsFull(t *testing.T) {
	for name, r := range alltest.Topologies(t) {
		for _, r.Stage = range []rotation.Stage{"", rotation.Issued} {
			w := r.Input(t)
			raise(w, "NOSPACE")
			steps, _ := all.Standard(clustertest.Everything())(w)
			if err := plan.Check(steps, all.Groups(w.Cluster)); err != nil {
				t.Errorf("%s, keys %q: %v", name, r.Stage, err)
			}

			for _, s := range steps {
				for _, wanted := range s.Resources {
					if f, is := wanted.(files.File); is && r.Is != nil && f.EndsFirst.Name != "" {
						t.Errorf("%s: %s stops an API server, and nothing waits for it to come back", name, s.StepID)
					}
				}
			}

			if r.Is != nil && len(clustertest.HostsOf(steps, "etcd alarm")) != 1 {
				t.Errorf("%s: no step disarms the alarm", name)
			}
		}
	}
}

func TestFullEtcdSteps(t *testing.T) {
	topologies := alltest.Topologies(t)
	for _, c := range []struct {
		name, topology string
		breaks         func(all.Input)
		step, hosts    string
		says           string
	}{
		{"the leader is last", "etcd is full", func(all.Input) {}, "etcd defragmented", "cp2 cp3 cp1",
			"the leader last"},
		{"a member is being removed", "hosts are replaced", func(w all.Input) { raise(w, "NOSPACE") },
			"etcd defragmented",
			"cp1 cp2 cp3", "the leader last"},
		{"events", "etcd for events moves", func(w all.Input) { raise(w, "NOSPACE") }, "etcd-events alarm", "cp1",
			"etcd-events is full"},
		{"unreachable", "etcd is full", func(w all.Input) { delete(w.Hosts, "cp3") }, "etcd alarm", "",
			"cannot be freed while cp3 is unreachable"},
		{"corrupt", "etcd is full", func(w all.Input) { raise(w, "CORRUPT", "NOSPACE") }, "etcd alarm", "",
			"CORRUPT alarm"},
		{"no alarm", "nothing changes", func(all.Input) {}, "etcd defragmented", "", ""},
	} {
		w := topologies["running, "+c.topology].Input(t)
		c.breaks(w)
		steps, problems := all.Standard(clustertest.Everything())(w)
		if got := strings.Join(clustertest.HostsOf(steps, c.step), " "); got != c.hosts ||
			!strings.Contains(fmt.Sprint(problems), c.says) {
			t.Errorf("%s: step %s runs on %q, with findings %v", c.name, c.step, got, problems)
		}
	}
}

// While etcd is full, controller managers and schedulers exit because they cannot renew their leases. That must not
// count as a risk to the etcd quorum.
func TestFullEtcdHasItsOwnGroup(t *testing.T) {
	steps, _ := all.Standard(clustertest.Everything())(alltest.Topologies(t)["running, etcd is full"].Input(t))
	i := slices.IndexFunc(steps, func(s plan.Step) bool { return s.String() == "cp2 etcd" })
	if steps[i].Group != cluster.MainMembers {
		t.Errorf("the member restarts in group %s", steps[i].Group)
	}
}
