package all_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/ospackage"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// TestOneWorkerMore adds a worker to clusters of 6 and of 1,000 hosts. The changes on the other hosts must be the same
// in both; the test logs them. Both have three workers already, which hold the copies of backups.
func TestOneWorkerMore(t *testing.T) {
	plane, worker := alltest.RunningHosts(t)
	few := changedByOneMore(t, 6, plane, worker)
	many := changedByOneMore(t, 1000, plane, worker)
	for _, what := range few {
		t.Log(what)
	}

	t.Logf("adding a worker changes %d resources on other hosts in a cluster of 6, and %d in a cluster of 1,000",
		len(few), len(many))
	if !slices.Equal(few, many) {
		t.Errorf("with 1,000 hosts the changes are %.2000q, with 6 they are %q", many, few)
	}

	for _, what := range few {
		if what[:2] != "cp" {
			t.Errorf("adding a worker changes another worker: %s", what)
		}
	}
}

// changedByOneMore returns the resources on other hosts that are added or changed when a worker joins a cluster of the
// given size with three control planes.
func changedByOneMore(t *testing.T, hosts int, plane, worker facts.Kubernetes) (list []string) {
	t.Helper()
	before := resourcesOf(t, hosts, plane, worker)
	after := resourcesOf(t, hosts+1, plane, worker)
	for _, id := range slices.Sorted(maps.Keys(after)) {
		if host := newest(hosts + 1); before[id] != after[id] && !strings.HasPrefix(id, host+": ") {
			list = append(list, strings.ReplaceAll(id, host, "the new one"))
		}
	}
	return list
}

// newest returns the name of the last worker.
func newest(hosts int) string { return fmt.Sprintf("w%d", hosts-4) }

// resourcesOf returns the JSON of every resource in a running cluster, keyed by host, step and resource ID.
func resourcesOf(t *testing.T, hosts int, plane, worker facts.Kubernetes) map[string]string {
	t.Helper()
	file := "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: ring\nnetwork: {podRanges: [10.128.0.0/11]}\n" +
		"hosts:\n" +
		"- {name: \"cp[1-3]\", address: \"10.0.0.[11-13]\", roles: [control-plane]}\n"
	for i := range hosts - 3 {
		file += fmt.Sprintf("- {name: w%d, address: 10.1.%d.%d, roles: [worker]}\n", i, i/250, i%250+1)
	}

	all := map[string]string{}
	for _, s := range stepsOfRunning(t, file, plane, worker) {
		for _, r := range s.Resources {
			is, err := json.Marshal(r)
			if err != nil {
				t.Fatal(err)
			}
			all[fmt.Sprintf("%s: %s: %s", s.Host, s.Name, r.ID())] = string(is)
		}
	}
	return all
}

// stepsOfRunning returns the steps for the running cluster that a cluster file describes.
func stepsOfRunning(t *testing.T, file string, plane, worker facts.Kubernetes) []plan.Step {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Load(t.Context(), spec, ".")
	if err != nil {
		t.Fatal(err)
	}

	w := all.Input{Cluster: c, Hosts: map[string]facts.Host{}}
	for i, h := range c.Hosts {
		if len(h.InternalAddresses) == 0 {
			c.Hosts[i].InternalAddresses = []string{h.Address}
		}
		f := clustertest.Debian(h)
		f.Kubernetes = worker
		if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
			f.Kubernetes = plane
		}
		w.Hosts[h.Name] = f
	}

	w.Keys = keyring.New(clustertest.Machines{}.Fetch).Current(c, w.Hosts)
	steps, problems := all.Standard(clustertest.Everything())(w)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Fatalf("unexpected blockers: %q", got)
	}
	return steps
}

// Adding a component takes only one more entry in the component list.
func TestOneMoreComponent(t *testing.T) {
	active := systemd.UnitActive{Name: "agent.service"}
	probes := func(*cluster.Cluster, v1alpha1.Host) []resource.Probe { return []resource.Probe{active} }
	w := alltest.Topologies(t)["3 control planes, 2 workers"].Input(t)
	list := append(all.Declared(), component.Component{
		Packages: component.OnNodes("agent-tools"),
		Images:   component.OnNodes("agent"),
		Probes:   probes,
		Ports: func(component.Context, v1alpha1.Host) []component.Port {
			return []component.Port{component.TCP(9100, "agent")}
		},
		Steps: func(c component.Context) (steps []plan.Step, _ []plan.Finding) {
			for _, h := range c.With(v1alpha1.Worker) {
				steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: "agent"},
					Order:  plan.Order{Needs: []plan.Goal{component.Kubelet(h.Name)}},
					Health: plan.Health{Ensures: probes(c.Cluster, h)}})
			}
			return steps, nil
		},
	})
	f := w.Hosts["w1"]
	f.Firewall = "ufw"
	w.Hosts["w1"] = f
	b := clustertest.Everything()
	image := containerd.Image{Name: "example.com/agent:v1"}
	b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: image.Name})

	steps, _ := all.Build(w, b, list)
	steps = plan.Wire(steps)
	if err := plan.Check(steps, all.Groups(w.Cluster)); err != nil {
		t.Error(err)
	}
	if got := order(steps); !strings.Contains(got, "\nagent (w1 w2)\n    kubelet\n") {
		t.Errorf("its step is not in the order:\n%s", got)
	}
	if got := planned[firewall.Ports](steps, "w1").Ports; !slices.Contains(got, "9100/tcp") {
		t.Errorf("its port is not opened: %q", got)
	}
	older, _ := all.Build(w, withoutHostImages(clustertest.Everything()), list)
	if got := planned[ospackage.Packages](older, "w1").Names; !slices.Contains(got, "agent-tools") {
		t.Errorf("with a bundle without host images, its package is not installed: %q", got)
	}
	if got := planned[containerd.Images](steps, "w1").Images; !slices.Contains(got, image) {
		t.Errorf("its image is not loaded: %v", got)
	}
}
