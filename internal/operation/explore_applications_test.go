package operation

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// withManifests adds four manifests to a scenario: one that cannot be read, one that the API rejects, one that comes
// after that one, and one that works. It returns the faults that reject the second.
func (s *scenario) withManifests() (faults []injection) {
	c := s.input.Cluster
	for _, m := range []v1alpha1.Manifest{{Name: "unreadable"}, {Name: "rejected"},
		{Name: "dependent", After: []string{"rejected"}}, {Name: "good"}} {
		object := fmt.Sprintf(`{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": %q}}`, m.Name)
		m.Namespace = "default"
		entry := application.Manifest{Manifest: m, Objects: []application.Object{{JSON: []byte(object)}}}
		if m.Name == "unreadable" {
			entry.Objects = nil
			entry.Err = errors.New("web.yaml:3: invalid YAML")
		}
		c.Manifests = append(c.Manifests, m)
		c.Applications.Manifests = append(c.Applications.Manifests, entry)
	}

	for _, h := range c.With(v1alpha1.ControlPlane) {
		faults = append(faults, injection{kind: stepFails, host: h.Name, subject: "manifest rejected"})
	}
	return faults
}

// newModelWithManifests returns a model in which no manifest of withManifests is applied yet.
func newModelWithManifests(t *testing.T, s *scenario, c trial) *clusterModel {
	w := newModel(t, s, c)
	for _, m := range w.machines {
		for _, entry := range s.input.Cluster.Manifests {
			delete(m.files, otherWork(plan.StepID{Name: "manifest " + entry.Name}).Path)
		}
	}
	return w
}

// startedManifests returns the manifests whose steps have started, sorted, with repetitions.
func (w *clusterModel) startedManifests() (names []string) {
	for _, line := range w.log {
		if _, name, found := strings.Cut(line, " manifest "); found && strings.Contains(line, " step-started ") {
			names = append(names, strings.TrimSpace(name))
		}
	}
	slices.Sort(names)
	return names
}

// Whatever an apply has to do to a cluster, broken manifests do not keep it from getting there.
func TestBrokenManifestsBlockNoApply(t *testing.T) {
	for name, r := range alltest.Topologies(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScenario(t, r)
			faults := s.withManifests()
			synctest.Test(t, func(t *testing.T) {
				w := newModelWithManifests(t, s, trial{rollout: r.Is != nil, faults: faults})
				err := w.apply()
				failed, ok := errors.AsType[*engine.ApplicationsError](err)
				if !ok || !failed.ClusterDone || len(failed.Failures) != 3 {
					w.violation("want three failed manifests on a cluster that is up to date, got: %v", err)
				}
				if got := w.startedManifests(); !slices.Equal(got, []string{"good", "rejected"}) {
					w.violation("these manifests started: %v", got)
				}
				w.converge(nil)
			})
		})
	}
}

func TestManifestsAreAppliedBesideABrokenWorker(t *testing.T) {
	s := newScenario(t, alltest.Topologies(t)["running, nothing changes"])
	s.withManifests()
	for _, f := range []injection{{kind: hostIsLost, host: "w1"}, {kind: stepFails, host: "w1", subject: "kubelet"}} {
		synctest.Test(t, func(t *testing.T) {
			w := newModelWithManifests(t, s, trial{faults: []injection{f}})
			_, incomplete := errors.AsType[*engine.IncompleteError](w.apply())
			got := w.startedManifests()
			if !incomplete || !slices.Equal(got, []string{"dependent", "good", "rejected"}) {
				w.violation("%s: the run is incomplete: %t, and these manifests started: %v", f, incomplete, got)
			}
		})
	}
}

func TestRestoreIgnoresManifests(t *testing.T) {
	s := newScenario(t, alltest.Topologies(t)["running, nothing changes"])
	faults := s.withManifests()
	synctest.Test(t, func(t *testing.T) {
		w := newModelWithManifests(t, s, trial{faults: faults})
		w.converge(restoreCommand{}.run(w))
		if got := w.startedManifests(); len(got) > 0 {
			w.violation("these manifests started: %v", got)
		}
	})
}
