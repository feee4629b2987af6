package operation

import (
	"encoding/json"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/clustertest"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/staticpod"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// scenario is a test cluster and its desired state. It caches the steps that the components generate, which take most
// of the test's time. Only one goroutine may use it at a time.
type scenario struct {
	input all.Input
	// existing holds the hosts that are part of the cluster at the start.
	existing map[string]facts.Kubernetes
	// planeCAs and workerCAs are the facts of a host that has received its CAs.
	planeCAs, workerCAs map[string]facts.CA
	builds              map[string]*build
	manifests           map[string]manifestInfo // by digest
}

// build holds the steps that the components generate for one state of the hosts.
type build struct {
	steps    []plan.Step
	byHost   map[string][]plan.Step
	findings []plan.Finding
	// before holds the direct and indirect prerequisites of each step.
	before map[plan.StepID]map[plan.StepID]bool
}

// manifestInfo holds the settings of a static Pod that hosts report as facts.
type manifestInfo struct {
	image, emulated, etcdServers, eventsServers, keys, initialCluster, initialState string
}

func newScenario(t *testing.T, r alltest.Recorded) *scenario {
	s := &scenario{input: r.Input(t), existing: r.Is, builds: map[string]*build{}, manifests: map[string]manifestInfo{}}
	plane, worker := alltest.RunningHosts(t)
	s.planeCAs, s.workerCAs = plane.CAs, worker.CAs
	return s
}

// build returns the steps for the given host facts, reduced to the resources that the simulation supports.
func (s *scenario) build(t *testing.T, hosts map[string]facts.Host, leaving []facts.Leaver) *build {
	key, err := json.Marshal([]any{hosts, leaving})
	if err != nil {
		t.Fatal(err)
	}
	if b := s.builds[string(key)]; b != nil {
		return b
	}
	in := s.input
	in.Hosts, in.Leaving = hosts, leaving
	steps, findings := all.Standard(clustertest.Everything())(in)
	b := &build{steps: all.AddPlaceholders(steps, hosts), findings: findings, byHost: map[string][]plan.Step{}}
	for i := range b.steps {
		step := &b.steps[i]
		step.Resources = s.modelled(*step)
		b.byHost[step.Host] = append(b.byHost[step.Host], *step)
	}
	b.before = prerequisites(b.steps)
	s.builds[string(key)] = b
	return b
}

// prerequisites returns the direct and indirect prerequisites of each step, following only conditions that need all of
// their steps.
func prerequisites(steps []plan.Step) map[plan.StepID]map[plan.StepID]bool {
	byID, before := map[plan.StepID]plan.Step{}, map[plan.StepID]map[plan.StepID]bool{}
	for _, s := range steps {
		byID[s.StepID] = s
	}
	var of func(plan.StepID) map[plan.StepID]bool
	of = func(id plan.StepID) map[plan.StepID]bool {
		if before[id] != nil {
			return before[id]
		}
		before[id] = map[plan.StepID]bool{}
		for _, c := range byID[id].Requires {
			if c.Mostly || c.Needed() < len(c.Of) {
				continue
			}
			for _, direct := range c.Of {
				before[id][direct] = true
				for indirect := range of(direct) {
					before[id][indirect] = true
				}
			}
		}
		return before[id]
	}
	for _, s := range steps {
		of(s.StepID)
	}
	return before
}

// otherWork returns a dummy file that replaces the resources of a step that the simulation does not support, so that
// any step can have work to do.
func otherWork(id plan.StepID) files.File {
	return files.File{Path: "/other/" + id.Name, Digest: "done"}
}

func (s *scenario) modelled(step plan.Step) []resource.Resource {
	var kept []resource.Resource
	for _, r := range step.Resources {
		switch r := r.(type) {
		case files.File:
			if podOf(r.ID()) != "" {
				s.manifests[r.Digest] = parseManifest(string(r.Content))
			}
			if r.Path == facts.KubeletVersionFile {
				r.Digest = strings.TrimSpace(string(r.Content))
			}
			if podOf(r.ID()) != "" || slices.Contains(modelledFiles(), r.Path) {
				r.Content = nil // drop the content, or planning would spend time on line diffs
				kept = append(kept, r)
			}
		case files.Directory:
			if etcdOfDataDir(r.ID()) != "" {
				kept = append(kept, r)
			}
		case systemd.Unit:
			if r.Name == systemd.KubeletUnit || r.Name == runtimeUnit {
				kept = append(kept, r)
			}
		case etcdmember.Member, etcdmember.Vote, etcdmember.Absent, etcdmember.Retired, etcdmember.Defragmented,
			etcdmember.Disarmed, etcdmember.BackupBefore, kubeapi.Drain, kubeapi.Node, kubeapi.NodeAbsent,
			container.StaticPodsGone, container.RuntimeChanged, checkpoint.Valid, credential.NoCAKey:
			kept = append(kept, r)
		}
	}
	if len(step.Resources) > 0 {
		kept = append(kept, otherWork(step.StepID))
	}
	return kept
}

func modelledFiles() []string {
	return []string{checkpoint.Config, container.ConfigPath, facts.KubeletVersionFile, facts.FormedFile,
		facts.EventsFormedFile, facts.ExternalFile}
}

// podOf returns the name of the static Pod if the resource is its manifest, or "".
func podOf(id resource.ID) string {
	if id != manifestID(strings.TrimSuffix(path.Base(id.Name), ".yaml")) {
		return ""
	}
	return strings.TrimSuffix(path.Base(id.Name), ".yaml")
}

func manifestID(pod string) resource.ID {
	return files.File{Path: path.Join(staticpod.Dir, pod+".yaml")}.ID()
}

// etcdOfDataDir returns the name of the etcd cluster if the resource is its data directory, or "".
func etcdOfDataDir(id resource.ID) string {
	for _, name := range []string{facts.MainEtcd, facts.EventsEtcd} {
		if id == dataDirID(name) {
			return name
		}
	}
	return ""
}

func dataDirID(etcd string) resource.ID { return files.Directory{Path: "/var/lib/" + etcd}.ID() }

var manifestSetting = regexp.MustCompile(`(?m)^[ -]*([\w./-]+)(?:=|: )(.*)$`)

func parseManifest(content string) manifestInfo {
	values := map[string]string{}
	for _, match := range manifestSetting.FindAllStringSubmatch(content, -1) {
		values[match[1]] = match[2]
	}
	return manifestInfo{image: values["image"], emulated: values["emulated-version"],
		etcdServers: values["etcd-servers"], eventsServers: values["etcd-servers-overrides"],
		keys: values[facts.KeysAnnotation], initialCluster: values["initial-cluster"],
		initialState: values["initial-cluster-state"]}
}
