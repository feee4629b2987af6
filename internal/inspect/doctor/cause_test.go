package doctor

import (
	"encoding/json"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/inspecttest"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// recordedStatus returns the findings that status reports for a cluster with the named fault. TestFindingsForDoctor in
// package status sets up the faults and keeps the files current.
func recordedStatus(t *testing.T, fault string) (s status.Status) {
	t.Helper()
	content, err := os.ReadFile("../status/testdata/findings-" + fault + ".json")
	if err == nil {
		err = json.Unmarshal(content, &s)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestDiagnosis(t *testing.T) {
	manifest := plan.ResourceChange{Resource: resource.ID{Kind: "file",
		Name: "/etc/kubernetes/manifests/kube-scheduler.yaml"}, Action: plan.Update,
		Changes: []resource.Change{{What: "content", Lines: []string{"@@ line 1 @@", "-a", "+b"}, Disturbs: true}}}
	for _, c := range []struct {
		name, status string
		breaks       func(m *measured)
	}{
		{"well", "well", func(*measured) {}},
		{"one-cause", "scheduler-crashes", func(m *measured) {
			m.change("cp2", "control plane", manifest)
		}},
		// Unknown results are reported as unknown, not as causes. Here, pings go unanswered and the workstation's own
		// clock is off.
		{"not-known", "well", func(m *measured) {
			for name := range m.paths {
				for i := range m.paths[name] {
					m.paths[name][i] = measure.Path{To: m.paths[name][i].To}
				}
			}
			m.failed["w1"] = kernelLog.ID()
			m.failed["w2"] = kernel.ConflictsReport{}.ID()
			m.plan.Problems = []plan.Finding{{Reason: condition.ClockSkew,
				Message: "the clock of this computer is 9s behind those of most hosts", Remedy: "Set it"}}
		}},
		{"many", "many", func(m *measured) {
			delete(m.hosts, "cp3")
			m.missing["cp3"] = facts.Unreachable{Host: "cp3", Detail: "dialling 10.0.0.1:22: no route to host"}
			m.change("cp2", "control plane", manifest)
			m.change("w1", "host", plan.ResourceChange{Resource: kernel.Swap{}.ID(), Action: plan.Update,
				Changes: []resource.Change{{What: "active", Old: "/swap", New: "off"}}})
			m.change("w1", "host", plan.ResourceChange{Resource: resource.ID{Kind: "file", Name: "/etc/gone"},
				Action: plan.Create, Changes: []resource.Change{{What: "present", Lines: []string{"+x"}}}})

			m.rooms["cp2"] = []measure.Room{{Dir: "/", Size: 20 << 30}}
			m.syncs["cp1"] = measure.Syncs{Dir: "/var/lib/etcd", Count: 300, P99: 23 * time.Millisecond}
			m.paths["w1"][0].Carries = 1400
			m.servers["w2"] = []measure.NameServer{{Address: "10.0.0.53", Why: "i/o timeout"}}
			f := m.hosts["cp1"]
			f.NameServers = nil // which may be intentional
			m.hosts["cp1"] = f
			m.plan.Problems = []plan.Finding{{Reason: condition.ClockSkew, Host: "w1", Message: "it is 9s behind",
				Remedy: "Set it", Severity: plan.Error}}
			m.plan.Steps = append(m.plan.Steps,
				plan.StepChange{Step: plan.Step{StepID: plan.StepID{Host: "w1", Name: "host"}}, Blocked: []plan.Remark{
					{Resource: kernel.Module{Name: "vxlan"}.ID(), Text: "this kernel has none"},
					{Resource: files.File{Path: "/etc/x"}.ID(), Text: "its directory is read-only"}}})
			m.kernel["w2"] = []kernel.Complaint{{Kind: kernel.OutOfMemory, Times: 3,
				Last: "oom-kill:constraint=CONSTRAINT_NONE"}, {Kind: kernel.TooManyFlows, Times: 1,
				Last: "nf_conntrack: table full"}}
		}},
		// Missing configuration on a host that was never prepared is not reported as configuration drift.
		{"no-cluster", "no-cluster", func(m *measured) {
			for name := range m.hosts {
				m.hosts[name] = facts.Host{Identity: facts.Identity{Machine: name}}
			}
			m.change("cp2", "control plane", manifest)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMeasured(t)
			c.breaks(m)
			d := m.survey().diagnosis(recordedStatus(t, c.status))
			// the status and the checks have their own tests
			d.Status = status.Status{}
			d.Checks = Checks{}
			inspecttest.Golden(t, "diagnosis-"+c.name+".json", d)
		})
	}
}

// A missing image explains a static Pod that has no containers.
func TestMissingImage(t *testing.T) {
	const name = "registry.k8s.io/kube-scheduler:v1.37.1"
	images := containerd.Images{Images: []containerd.Image{{Name: name, Manifest: "sha256:1"}}}
	const missing, byHand = "images are missing", "something was changed by hand, or is not as it was"
	for _, c := range []struct {
		name   string
		found  resource.Observed
		action plan.Verb
		want   string // the expected cause or observation
		is     bool   // whether the expected cause explains the failing Pod
	}{
		{"one is missing", resource.Observed{State: resource.Present}, plan.Update, missing, true},
		{"all are missing", resource.Observed{State: resource.Absent}, plan.Create, missing, true},
		{"the image is incomplete",
			resource.Observed{State: resource.Present, Values: map[string]string{name: "sha256:1",
				name + " state": "incomplete"}}, plan.Update, missing, true},
		{"the image differs", resource.Observed{State: resource.Present, Values: map[string]string{name: "sha256:2"}},
			plan.Update, byHand, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMeasured(t)
			m.syncs["cp2"] = measure.Syncs{Dir: "/var/lib/etcd", Count: 300, P99: 23 * time.Millisecond}
			m.change("cp2", "images", plan.ResourceChange{Resource: images.ID(), Action: c.action,
				Changes: images.Diff(c.found)})
			d := m.survey().diagnosis(recordedStatus(t, "no-containers"))
			got := append(d.Causes, d.Observations[1:]...) // the first observation is the slow disk
			if len(got) != 1 || got[0].Name != c.want || (len(got[0].Explains) == 1) != c.is {
				t.Errorf("got %+v; want %s, explaining the Pod: %t", got, c.want, c.is)
			}
		})
	}
}

func TestDoctorNamesStaleData(t *testing.T) {
	m := newMeasured(t)
	m.syncs["cp3"] = measure.Syncs{Dir: "/var/lib/etcd", Count: 300, P99: 23 * time.Millisecond}
	causes := m.survey().diagnosis(recordedStatus(t, "stale-data")).Causes
	if len(causes) != 1 || causes[0].Name != "an etcd member has stale data" || len(causes[0].Explains) != 2 {
		t.Errorf("got %+v; want stale data to explain both crashes, and the slow disk none", causes)
	}
}

// If the network has a single fault, doctor reports exactly that cause.
func TestPodNetworkCauses(t *testing.T) {
	for name, fault := range map[string]string{
		"Services do not work on some nodes":     "no-services",
		"the cluster's DNS does not answer Pods": "no-dns",
	} {
		d := newMeasured(t).survey().diagnosis(recordedStatus(t, fault))
		if len(d.Causes) != 1 || d.Causes[0].Name != name ||
			!reflect.DeepEqual(d.Causes[0].Hosts[:1], []string{"w1"}) || len(d.Unexplained) > 0 {
			t.Errorf("got causes %+v and unexplained findings %+v; want the cause %s", d.Causes, d.Unexplained, name)
		}
	}
}
