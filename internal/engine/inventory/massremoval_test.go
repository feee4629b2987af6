package inventory

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// roleOf derives a host's roles from the first letter of its name: c1 is a control plane, w1 a worker, and b1 both.
func roleOf(name string) []string {
	return map[byte][]string{'c': {"control-plane"}, 'w': {"worker"}, 'b': {"control-plane", "worker"}}[name[0]]
}

func TestMassRemovalIsReported(t *testing.T) {
	const (
		unreachable = "; not counting "
		loss        = "the cluster's data on these hosts is deleted, and their Pods must fit on the remaining "
		likely      = "): it is probably the wrong file, or incomplete"
		worldwide   = "w1 w2 w3 w4 w5 w6 w7"
	)
	for _, c := range []struct {
		name             string
		remembered, file string
		dead             string // removed hosts that are unreachable
		forget           string
		message, loss    string // expected substrings; an empty message means that the change is allowed
	}{
		{name: "no host is removed", remembered: "c1 c2 c3 w1 w2", file: "c1 c2 c3 w1 w2"},
		{name: "hosts are added", remembered: "c1", file: "c1 c2 c3 " + worldwide},
		{name: "a worker leaves", remembered: "c1 c2 c3 w1 w2", file: "c1 c2 c3 w1"},
		{name: "the only worker leaves", remembered: "c1 c2 c3 w1", file: "c1 c2 c3"},
		{name: "one of two hosts leaves", remembered: "c1 w1", file: "c1"},
		{name: "two of three hosts are all workers", remembered: "c1 w1 w2", file: "c1",
			message: "2 of 3 hosts from the cluster (0 of 1 control planes, 2 of 2 workers" + likely,
			loss:    loss + "1"},
		{name: "all workers", remembered: "c1 c2 c3 c4 c5 w1 w2", file: "c1 c2 c3 c4 c5",
			message: "2 of 7 hosts from the cluster (0 of 5 control planes, 2 of 2 workers"},
		{name: "all workers, and others are added", remembered: "c1 c2 c3 w1 w2", file: "c1 c2 c3 w8 w9",
			message: "2 of 5 hosts from"},
		{name: "all workers but one", remembered: "c1 c2 c3 w1 w2", file: "c1 c2 c3 w2"},
		{name: "half, of four", remembered: "c1 w1 w2 w3", file: "c1 w1"},
		{name: "half, of six", remembered: "c1 c2 c3 " + "w1 w2 w3 w4 w5", file: "c1 c2 c3 w5",
			message: "4 of 8 hosts from the cluster (0 of 3 control planes, 4 of 5 workers" + likely,
			loss:    loss + "4"},
		{name: "less than half", remembered: "c1 c2 c3 w1 w2 w3 w4", file: "c1 c2 c3 w4"},
		{name: "another cluster's file, with one host in common", remembered: "c1 c2 c3 w1 w2", file: "c1 c8 c9 w8 w9",
			message: "4 of 5 hosts from the cluster (2 of 3 control planes, 2 of 2 workers",
			loss:    loss + "1; afterwards the API tolerates the failure of 1 of 3 etcd members"},

		{name: "five control planes become three", remembered: "c1 c2 c3 c4 c5 w1 w2", file: "c1 c2 c3 w1 w2"},
		{name: "five control planes without workers become three", remembered: "c1 c2 c3 c4 c5", file: "c3 c4 c5"},
		{name: "five control planes become one", remembered: "c1 c2 c3 c4 c5 " + worldwide, file: "c1 " + worldwide,
			message: "4 of 12 hosts from the cluster (4 of 5 control planes, 0 of 7 workers"},
		{name: "three control planes become one", remembered: "c1 c2 c3 " + worldwide, file: "c1 " + worldwide,
			message: "2 of 10 hosts from the cluster (2 of 3 control planes, 0 of 7 workers" + likely,
			loss:    loss + "8; afterwards the API tolerates the failure of 0 of 1 etcd members"},
		{name: "three control planes that are workers become one", remembered: "b1 b2 b3", file: "b1",
			message: "2 of 3 hosts from the cluster (2 of 3 control planes, 2 of 3 workers"},
		{name: "one of three control planes is replaced", remembered: "c1 c2 c3 w1", file: "c2 c3 c4 w1"},
		{name: "the only control plane is replaced", remembered: "c1 w1", file: "c2 w1"},

		{name: "unreachable hosts are removed", remembered: "c1 c2 c3 " + worldwide, file: "c1",
			dead: "c2 c3 " + worldwide},
		{name: "two dead control planes leave, as after etcd recover, and one worker", remembered: "c1 c2 c3 w1 w2",
			file: "c1 w2", dead: "c2 c3"},
		{name: "unreachable hosts and half of the rest are removed", remembered: "c1 c2 c3 " + worldwide,
			file: "c1 c2 c3 w1", dead: "w6 w7",
			message: "4 of 8 hosts from the cluster (0 of 3 control planes, 4 of 5 workers" + unreachable +
				"2 unreachable" + likely},
		{name: "forgotten hosts do not count", remembered: "c1 c2 c3 w1 w2 w3", file: "c1 c2 c3 w1", forget: "w2 w3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			known := facts.Inventory{Hosts: []facts.InventoryHost{{Name: "gone", Roles: []string{"worker"},
				Left: true}}}
			for name := range strings.FieldsSeq(c.remembered) {
				known.Hosts = append(known.Hosts, facts.InventoryHost{Name: name, Machine: "machine of " + name,
					Roles: roleOf(name)})
			}

			spec := &v1alpha1.Cluster{}
			for name := range strings.FieldsSeq(c.file) {
				h := v1alpha1.Host{Name: name}
				for _, r := range roleOf(name) {
					h.Roles = append(h.Roles, v1alpha1.Role(r))
				}
				spec.Hosts = append(spec.Hosts, h)
			}

			hosts := map[string]facts.Host{spec.Hosts[0].Name: {Identity: facts.Identity{Machine: "machine of " +
				spec.Hosts[0].Name}, Inventory: &known}}
			model := &cluster.Cluster{Cluster: spec}
			forget := strings.Fields(c.forget)
			var leavers []facts.Leaver
			var steps []plan.Step
			for name, h := range HostsToRemove(model, hosts, forget) {
				l := facts.Leaver{InventoryHost: h, Unreachable: "no route to host"}
				if !slices.Contains(strings.Fields(c.dead), name) {
					l.Host = &facts.Host{}
					l.Unreachable = ""
				}
				leavers = append(leavers, l)
				steps = append(steps, plan.Step{StepID: plan.StepID{Host: "c1", Name: "drain " + name},
					Disruption: plan.Disruption{Leaves: name}})
			}

			problems := GuardMassRemoval(model, hosts, forget, leavers, steps)
			if c.message == "" {
				if len(problems) > 0 {
					t.Errorf("unexpected problems: %v", problems)
				}
				return
			}

			if len(problems) != 1 || !problems[0].Blocks() || problems[0].Host != "" || problems[0].Remedy == "" ||
				!strings.Contains(problems[0].Message,
					"this cluster file removes "+c.message) || problems[0].Loss == "" ||
				(c.loss != "" && problems[0].Loss != c.loss) {
				t.Errorf("GuardMassRemoval() = %+v; want one finding that blocks the cluster, with a remedy, the "+
					"message %q and a loss (%q, if not empty)", problems, c.message, c.loss)
			}

			// Hosts that no step removes do not count toward the limit on removed hosts.
			if problems := GuardMassRemoval(model, hosts, forget, leavers, nil); len(problems) > 0 {
				t.Errorf("unexpected problems without steps: %v", problems)
			}
		})
	}
}
