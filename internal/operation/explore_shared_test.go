package operation

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/revisions"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// sharedCluster extends the model of hosts by a history and an API, for users who apply different cluster files. It is
// both the operation and the target of their runs.
type sharedCluster struct {
	*clusterModel
	api *modelAPI
	// histories holds the files of each host's history, and recorded the user of the last recorded run.
	histories map[string]map[string][]byte
	recorded  string

	// These fields belong to the current run.
	limit []string
	op    Apply
	store *revisions.Store
	// inAPI holds the resources that act on the API, by the name of their step.
	inAPI map[string][]resource.Resource
}

func newSharedCluster(w *clusterModel, api *modelAPI) *sharedCluster {
	return &sharedCluster{clusterModel: w, api: api, histories: map[string]map[string][]byte{}}
}

// applyAs applies the file that w.input.Cluster was loaded from, and returns the plan that the user saw.
func (w *sharedCluster) applyAs(user, file string, killAfter time.Duration) (shown *plan.Plan, err error) {
	c := w.input.Cluster
	for i, h := range c.Hosts {
		c.Hosts[i].InternalAddresses = []string{h.Address}
		if m := w.machines[h.Name]; m.wasReset {
			w.machines[h.Name] = newMachine(m.facts)
			w.histories[h.Name] = nil
		}
	}

	for _, m := range w.machines { // the model does not compare the content of the stored file
		delete(m.files, otherWork(plan.StepID{Name: "cluster file"}).Path)
	}

	clear(w.builds)
	warn := func(message string) { w.violation("%s", message) }
	w.op, w.store = Apply{File: []byte(file), Components: w.components, Limit: w.limit}, revisions.New(w, warn)
	w.inAPI = map[string][]resource.Resource{}
	w.faults = nil
	if killAfter > 0 {
		w.faults = []injection{{kind: runIsKilled, at: time.Since(w.start) + killAfter}}
	}
	if err := w.lock(c.CoreHosts()); err != nil {
		w.t.Fatal(err)
	}

	_, err = engine.Loop{Target: w, Events: w.record,
		Recorder: &engine.Recorder{Run: history.Run{User: user}, Spec: c.Cluster, Store: w.store, Fence: w, Warn: warn},
		Hooks: engine.Hooks{Confirm: func(p *plan.Plan) error {
			shown = p
			return nil
		}}}.Run(w.t.Context(), w)
	if shown == nil {
		w.t.Fatal(err)
	}
	return shown, err
}

// entries returns what the cluster really has, under the names that warnings use.
func (w *sharedCluster) entries() (list []string) {
	w.api.do(func() { list = w.api.entries() })
	for _, name := range w.nodes() {
		list = append(list, "host "+name)
	}
	return list
}

// components returns the standard steps, and notes their resources before the model drops those that it does not know.
func (w *sharedCluster) components(in all.Input) ([]plan.Step, []plan.Finding) {
	b := clustertest.Everything()
	b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Programs, Name: "helm",
		Blobs: []bundle.Blob{{MediaType: bundle.ProgramLayer, Title: "helm"}}})
	steps, findings := all.Standard(b)(in)
	for _, s := range steps {
		w.inAPI[s.Name] = apiResources(s)
	}
	return steps, findings
}

func (w *sharedCluster) Needs() engine.Needs { return w.op.Needs() }

func (w *sharedCluster) Next(v engine.Snapshot) (engine.Round, error) {
	r, err := modelledOperation{w.op, w.clusterModel}.Next(v)
	r.Steps = slices.Clone(r.Steps)
	for i, s := range r.Steps {
		if resources := w.inAPI[s.Name]; len(resources) > 0 {
			r.Steps[i].Resources = resources
		}
	}
	return r, err
}

func (w *sharedCluster) Snapshot(ctx context.Context, needs engine.Needs) (engine.Snapshot, error) {
	v, err := w.clusterModel.Snapshot(ctx, needs)
	if err == nil {
		err = w.store.Load(ctx, v.ID, slices.Sorted(maps.Keys(v.Hosts)))
	}
	v.History = w.store.Log()
	return v, err
}

func (w *sharedCluster) Observe(ctx context.Context, steps []plan.Step, hosts []string,
	report func(string, resource.Observation, error)) error {
	onHosts := slices.DeleteFunc(slices.Clone(steps), func(s plan.Step) bool { return len(w.inAPI[s.Name]) > 0 })
	return w.clusterModel.Observe(ctx, onHosts, hosts, func(host string, o resource.Observation, err error) {
		for _, s := range steps {
			if s.Host == host {
				w.api.do(func() { w.api.observe(w.inAPI[s.Name], o.Resources) })
			}
		}
		report(host, o, err)
	})
}

func (w *sharedCluster) Host(ctx context.Context, name string) (run.Host, error) {
	h, err := w.clusterModel.Host(ctx, name)
	return sharedHost{h, w}, err
}

type sharedHost struct {
	run.Host
	w *sharedCluster
}

func (h sharedHost) Apply(ctx context.Context, s plan.Step, progress func(agent.Progress)) (err error) {
	if len(h.w.inAPI[s.Name]) == 0 {
		return h.Host.Apply(ctx, s, progress)
	}
	h.w.api.do(func() { err = h.w.api.apply(s.Resources) })
	return err
}

func (w *sharedCluster) ReadHistory(_ context.Context, host string, _ ...string) (protocol.ReadHistoryReply, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	stored := maps.Clone(w.histories[host])
	return protocol.ReadHistoryReply{Files: stored, Names: slices.Collect(maps.Keys(stored))}, nil
}

func (w *sharedCluster) WriteHistory(_ context.Context, host, name string, content []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.killed() {
		w.histories[host] = cloneOrMake(w.histories[host])
		w.histories[host][name] = content
	}
	return nil
}

func (w *sharedCluster) RecordRun(_ context.Context, _ string, self history.Run) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recorded = self.User
	return nil
}

func (*sharedCluster) ExpectReset(string) {}

func (*sharedCluster) Superseded() error { return nil }
