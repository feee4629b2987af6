package operation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/manifests"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// breaksDNS is the state of a step whose outdated objects cut CoreDNS off.
const breaksDNS = "cuts off CoreDNS"

// newProviderScenario returns a scenario whose network comes from the manifest cni, which has a collected image.
func newProviderScenario(t *testing.T, r alltest.Recorded) *scenario {
	r.File += "network: {plugin: none}\n"
	s := newScenario(t, r)
	c := s.input.Cluster
	for _, m := range []v1alpha1.Manifest{{Name: "web"}, {Name: "crds"},
		{Name: "cni", After: []string{"crds"}, Provides: v1alpha1.ProvidesNetwork}} {
		m.Namespace = "default"
		object := fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": %q}}`, m.Name)
		c.Manifests = append(c.Manifests, m)
		c.Applications.Manifests = append(c.Applications.Manifests,
			application.Manifest{Manifest: m, Objects: []application.Object{{JSON: object}}})
	}

	c.Applications.Collected = &application.Collected{Images: []application.Image{{Name: "example.com/cni:1",
		Manifests: map[string]string{clustertest.Everything().Platform: resource.DigestOf(nil)},
		Users:     []string{"cni"}, ControlPlanes: true}}}
	return s
}

func workFile(step string) string { return otherWork(plan.StepID{Name: step}).Path }

// failsForEntry reports whether a probe fails because of the manifests of newProviderScenario.
func (w *clusterModel) failsForEntry(p resource.Probe) bool {
	if !w.input.Cluster.Provided(v1alpha1.ProvidesNetwork) {
		return false
	}
	var network, noDNS bool
	for _, m := range w.machines {
		network = network || m.files[workFile("manifest cni")] == "done"
		noDNS = noDNS || m.files[workFile("manifest web")] == breaksDNS ||
			m.files[workFile(manifests.RemovedStep)] == breaksDNS
	}

	switch p := p.(type) {
	case workload.Provided:
		return !network
	case kubenode.Ready:
		_, hadImages := w.existing[p.Name]
		return !network || (!hadImages && w.machines[p.Name].files[workFile(runtime.CollectedImages)] != "done")
	case workload.Rollout:
		return (p.Name == "coredns" && (noDNS || !network)) || (p.Name == "metrics-server" && !network)
	}
	return false
}

// firstStart returns the position in the log at which a step first started on any host, or -1.
func (w *clusterModel) firstStart(step string) int {
	return slices.IndexFunc(w.log, func(line string) bool {
		return strings.Contains(line, " step-started ") && strings.HasSuffix(line, " "+step+" ")
	})
}

// No node is Ready at the start, whatever else the apply has to do.
func TestOneApplyInstallsOrRepairsAProvidedNetwork(t *testing.T) {
	for name, r := range alltest.Topologies(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newProviderScenario(t, r)
			synctest.Test(t, func(t *testing.T) {
				w := newModelWithManifests(t, s, trial{})
				w.plan()
				if err := plan.Check(w.round.Steps, w.round.Groups); err != nil {
					t.Fatal(err)
				}

				w.converge(w.apply())
				crds := w.firstStart("manifest crds")
				cni := w.firstStart("manifest cni")
				if crds < 0 || cni < crds || w.firstStart("manifest web") < cni {
					w.violation("want crds, cni and web, in this order")
				}

				for _, h := range s.input.Cluster.Nodes() {
					if drain := w.firstStart("drain " + h.Name); drain >= 0 && drain < cni {
						w.violation("%s is drained without a network", h.Name)
					}
				}

				if strings.Contains(w.history(), "but still unhealthy") {
					w.violation("a step waited for the network before it was applied")
				}
			})
		})
	}
}

func TestFailuresWithAProvidedNetwork(t *testing.T) {
	for _, name := range []string{"3 control planes, 2 workers", "running, hosts are added"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newProviderScenario(t, alltest.Topologies(t)[name]).exploreFaults(t, name, false)
		})
	}
}

func TestNewWorkerGetsTheProvidersImagesFirst(t *testing.T) {
	s := newProviderScenario(t, alltest.Topologies(t)["running, hosts are added"])
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{})
		if w.converge(w.apply()); strings.Contains(w.history(), "but still unhealthy") {
			w.violation("a new node was awaited before it had the images")
		}
	})
}

func TestRestoreLoadsTheProvidersImages(t *testing.T) {
	s := newProviderScenario(t, alltest.Topologies(t)["running, nothing changes"])
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{})
		delete(w.machines["w1"].files, workFile(runtime.CollectedImages))
		err := restoreCommand{}.run(w)
		if err != nil || w.firstStart(runtime.CollectedImages) < 0 || len(w.startedManifests()) > 0 {
			w.violation("want the images and no manifests, got the error %v", err)
		}
	})
}

func TestFailedProviderStopsDrains(t *testing.T) {
	s := newProviderScenario(t, alltest.Topologies(t)["running, upgrade to another minor 2"])
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{faults: []injection{{kind: stepFails, host: "cp1", subject: "manifest cni"}}})
		if err := w.apply(); err == nil || w.firstStart("drain w1") >= 0 {
			w.violation("want an error and no drain, got: %v", err)
		}
		w.heal()
		if w.converge(w.apply()); w.firstStart("drain w1") < 0 {
			w.violation("the upgrade did not continue")
		}
	})
}

func TestOneApplyCorrectsOrRemovesAnEntryThatBrokeDNS(t *testing.T) {
	s := newProviderScenario(t, alltest.Topologies(t)["running, nothing changes"])
	for _, step := range []string{"manifest web", manifests.RemovedStep} {
		synctest.Test(t, func(t *testing.T) {
			w := newModel(t, s, trial{})
			w.machines["cp1"].files[workFile(step)] = breaksDNS
			w.converge(w.apply())
		})
	}
}

func TestUnhealthyClusterNamesTheProvidersThatChanged(t *testing.T) {
	s := newProviderScenario(t, alltest.Topologies(t)["running, nothing changes"])
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{})
		w.machines["w1"].files[workFile("manifest web")] = breaksDNS // no step repairs this
		delete(w.machines["cp1"].files, workFile("manifest cni"))
		for _, changes := range []bool{true, false} {
			if err := w.apply(); err == nil || strings.Contains(err.Error(), "changed manifest cni,") != changes {
				w.violation("the provider changes: %t; got the error %v", changes, err)
			}
		}
	})
}

func TestLimitLeavesProvidersUnchanged(t *testing.T) {
	s := newProviderScenario(t, alltest.Topologies(t)["running, nothing changes"])
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{})
		limited := s.applyOperation()
		limited.Limit = []string{"w1"}
		delete(w.machines["cp1"].files, workFile("manifest crds"))
		delete(w.machines["w1"].files, workFile("kubelet"))
		if err := w.lockAndRun(limited); err != nil || w.firstStart("kubelet") < 0 || len(w.startedManifests()) > 0 {
			w.violation("want only the change to w1, got the error %v", err)
		}
	})
}

func TestDroppingAProviderNeedsAnOverride(t *testing.T) {
	s := newProviderScenario(t, alltest.Topologies(t)["running, nothing changes"])
	c, apply := s.input.Cluster, s.applyOperation()
	v := newModel(t, s, trial{}).snapshot(apply.Needs())
	refusal := func() string {
		r, err := apply.Next(v)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range r.Findings {
			if f.Reason == condition.ProviderRemoval && f.Blocks() && f.Application == "" && !f.Override().Blocks() {
				return f.Message
			}
		}
		return ""
	}

	v.History = v.History.Begin(history.Run{}, []byte("first"), c.Cluster)
	c.Manifests[2].Provides, c.Applications.Manifests[2].Provides = "", ""
	if got := refusal(); got != "" {
		t.Errorf("removing only the provides line is refused: %s", got)
	}

	v.History = v.History.Begin(history.Run{}, []byte("second"), c.Cluster).Converged(c.Cluster)
	c.Manifests = nil
	c.Applications = application.Set{}
	if got := refusal(); !strings.Contains(got, "default/cni") || !strings.Contains(got, "default/crds") ||
		strings.Contains(got, "default/web") {
		t.Errorf("got %q, want a refusal for cni and crds", got)
	}
	v.History = v.History.Converged(c.Cluster)
	if refusal() != "" {
		t.Error("the refusal outlasts the removal")
	}
}

func TestProvidedNetworkIsTestedUntilARunSucceeds(t *testing.T) {
	in := newProviderScenario(t, alltest.Topologies(t)["running, hosts are added"]).input
	for _, c := range []struct {
		latest history.Result
		limit  []string
		want   string
	}{
		{history.Unfinished, nil, "cp2 w2 w1 cp3 cp1"},
		{history.Failed, []string{"w1"}, "w1"},
		{history.Succeeded, nil, ""},
	} {
		got := Apply{Limit: c.limit}.nodesToTest(in.Cluster, in.Hosts, map[string]bool{"cp2": true}, c.latest)
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %v, want %s", c.latest, got, c.want)
		}
	}
}
