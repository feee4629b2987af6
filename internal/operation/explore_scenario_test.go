package operation

import (
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/operation/adopt"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// scenario is a test cluster and its desired state. It caches the rounds that need the components, which take most of
// the test's time. Only one goroutine may use it at a time.
type scenario struct {
	input   all.Input
	command exploredCommand
	// existing holds the hosts that are part of the cluster at the start.
	existing map[string]facts.Kubernetes
	// planeCAs and workerCAs are the facts of a host that has received its CAs.
	planeCAs, workerCAs map[string]facts.CA
	builds              map[string]*build
	manifests           map[string]manifestInfo // by digest
	contents            map[string][]byte       // by digest
}

// build holds the round that an operation returns for one state of the hosts.
type build struct {
	engine.Round
	err     error
	byHost  map[string][]plan.Step
	drained map[string]bool
	byID    map[plan.StepID]*plan.Step
}

// manifestInfo holds the settings of a static Pod that hosts report as facts.
type manifestInfo struct {
	image, emulated, etcdServers, eventsServers, keys, initialCluster, initialState string
	forced                                                                          bool
}

func newScenario(t *testing.T, r alltest.Recorded) *scenario {
	s := &scenario{input: r.Input(t), existing: r.Is, builds: map[string]*build{}, manifests: map[string]manifestInfo{},
		contents: map[string][]byte{}, command: applyCommand{}}
	plane, worker := alltest.RunningHosts(t)
	s.planeCAs = plane.CAs
	s.workerCAs = worker.CAs
	return s
}

func (s *scenario) applyOperation() Apply {
	return Apply{Components: all.Standard(clustertest.Everything()), Bundles: s.input.Bundles}
}

// build returns the next round of an operation, reduced to the resources that the model supports.
func (s *scenario) build(t *testing.T, op engine.Operation, v engine.Snapshot) *build {
	variant := componentsVariant(op)
	if variant == "" {
		return s.newBuild(op, v, false)
	}

	hosts := map[string]facts.Host{}
	proofs := proof.Stored(v.Cluster, v.Hosts)
	for name, f := range v.Hosts {
		f.Proofs = facts.Proofs{} // its serial would make every key unique
		hosts[name] = f
	}

	d, _ := v.Details.(details)
	key, err := json.Marshal([]any{variant, hosts, v.Skipped, d.nodes, v.Leaving, proofs.Pending, proofs.Turns})
	if err != nil {
		t.Fatal(err)
	}
	if s.builds[string(key)] == nil {
		s.builds[string(key)] = s.newBuild(op, v, true)
	}
	return s.builds[string(key)]
}

// componentsVariant distinguishes the operations that call the components. It returns "" for all other operations.
func componentsVariant(op engine.Operation) string {
	switch op := op.(type) {
	case Apply:
		if op.restore.stage == finishingRestore {
			return "apply after " + op.restore.finishing.ID
		}
		return fmt.Sprint("apply", op.Limit, string(op.File))
	case adopt.Stage:
		return op.String()
	case restoration:
		if op.Needs().Details != nil {
			return fmt.Sprint("stage ", op.stage, " of ", op.ID)
		}
	}
	return ""
}

func (s *scenario) newBuild(op engine.Operation, v engine.Snapshot, reduce bool) *build {
	b := &build{byHost: map[string][]plan.Step{}, drained: map[string]bool{}, byID: map[plan.StepID]*plan.Step{}}
	b.Round, b.err = op.Next(v)
	for i := range b.Steps {
		step := &b.Steps[i]
		step.Resources = s.withoutContents(step.Resources)
		if reduce {
			step.Resources = modelledResources(*step)
		}
		b.byHost[step.Host] = append(b.byHost[step.Host], *step)
		b.byID[step.StepID] = step
		if step.Drains() {
			b.drained[step.TargetHost()] = true
		}
	}
	return b
}

// prerequisites returns the direct and indirect prerequisites of a step, following only conditions that need all of
// their steps.
func (b *build) prerequisites(id plan.StepID) map[plan.StepID]bool {
	before := map[plan.StepID]bool{}
	var visit func(*plan.Step)
	visit = func(s *plan.Step) {
		if s == nil {
			return
		}

		for _, c := range s.Requires {
			if c.Mostly || c.Ended || c.Needed() < len(c.Of) {
				continue
			}
			for _, direct := range c.Of {
				if !before[direct] {
					before[direct] = true
					visit(b.byID[direct])
				}
			}
		}
	}
	visit(b.byID[id])
	return before
}

// otherWork returns a dummy file that replaces the resources of a step that the simulation does not support, so that
// any step can have work to do.
func otherWork(id plan.StepID) files.File {
	return files.File{Path: "/other/" + id.Name, Digest: "done"}
}

// withoutContents moves the contents of files into the scenario, or planning would spend time on line diffs.
func (s *scenario) withoutContents(resources []resource.Resource) []resource.Resource {
	resources = slices.Clone(resources)
	for i, r := range resources {
		f, isFile := r.(files.File)
		if !isFile {
			continue
		}
		if _, parsed := s.manifests[f.Digest]; !parsed && podOf(f.ID()) != "" {
			s.manifests[f.Digest] = parseManifest(string(f.Content))
		}
		if f.Path == facts.KubeletVersionFile {
			f.Digest = strings.TrimSpace(string(f.Content))
		}
		s.contents[f.Digest] = f.Content
		f.Content = nil
		resources[i] = f
	}
	return resources
}

func modelledResources(step plan.Step) []resource.Resource {
	var kept []resource.Resource
	for _, r := range step.Resources {
		if setting := modelledSetting(r); setting != nil {
			kept = append(kept, setting)
		}
		switch r := r.(type) {
		case files.File:
			if podOf(r.ID()) != "" || slices.Contains(modelledFiles(), r.Path) {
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
			etcdmember.NoSpaceAlarmCleared, etcdmember.BackupBefore, drain.Drain, kubenode.Node, drain.NodeAbsent,
			staticpod.Stopped, container.RuntimeSwitch, checkpoint.Valid, credential.NoCAKey,
			files.Identity, etcdmember.BackupFetched, etcdmember.Restored, systemd.KubeletReconnected,
			takeover.Record, takeover.Closed, takeover.Owned, container.Replaced:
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
		facts.EventsFormedFile, facts.ExternalFile, protocol.InventoryFile}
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

// etcdOfMemberDir returns the name of the etcd cluster whose data the resource sets aside.
func etcdOfMemberDir(r files.SetAside) string { return path.Base(path.Dir(r.Path)) }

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
		initialState: values["initial-cluster-state"], forced: values["force-new-cluster"] == "true"}
}
