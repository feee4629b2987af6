package helm

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// checkTime limits one check of a release.
const checkTime = 15 * time.Second

// Entry identifies the release of an entry in the cluster file.
type Entry struct {
	Name      string `json:"name"`
	Namespace string `json:"namespace"`
}

// readiness is the state of a release.
type readiness struct {
	phase application.Phase
	workload.Readiness
}

// check reports whether the release's newest revision is deployed and its workloads are ready, and otherwise why not.
// The reason has the release's values hidden, because they may be secrets.
func (e Entry) check(ctx context.Context, env *resource.Env, c *kube.Client, scope workload.Scope) (readiness, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()

	h, _, err := readHistory(ctx, c, e)
	if err != nil {
		return readiness{}, err
	}
	latest := h.latest()
	if !latest.managed() || latest.status() == uninstalled {
		why := condition.New(condition.NotFound, e.Name, "the release is not installed")
		return readiness{phase: application.NotApplied, Readiness: workload.Readiness{Why: why}}, nil
	}

	stored, err := readStored(ctx, c, latest)
	if err != nil {
		return readiness{}, err
	}
	// The release's own name and namespace stay readable, even if they are also among its values.
	hide := stored.redactor().sparing(e.Name, e.Namespace)
	if latest.status() != deployed {
		why := condition.Newf(condition.NotReady, e.Name, "revision %d has the status %s: %s", latest.number(),
			kube.OneLine(string(latest.status())), shorten(hide.message(stored.Info.Description)))
		return readiness{phase: application.Failed, Readiness: workload.Readiness{Why: why}}, nil
	}

	objects, err := releaseObjects(ctx, c, e.Namespace, e.Name, stored.Manifest)
	if err != nil {
		return readiness{}, err
	}
	ready, err := scope.CheckReady(ctx, env, c, refsOf(objects))
	if !ready.Why.Failed() {
		return readiness{phase: application.Ready}, err
	}

	// Keep the objects' names readable, even if they contain a value.
	for _, o := range objects {
		hide = hide.sparing(o.name())
	}
	ready.Why.Message = hide.text(ready.Why.Message)
	ready.Why.Peer = hide.text(ready.Why.Peer)
	return readiness{phase: application.NotReady, Readiness: ready}, err
}

func refsOf(objects []object) []kube.Ref {
	return lists.Map(objects, object.ref)
}

// Ready checks that a release is deployed and that its workloads are rolled out.
type Ready struct {
	API kubeapi.API `json:"api"`
	Entry
	Scope   workload.Scope `json:"scope,omitzero"`
	Timeout time.Duration  `json:"-"`
}

// ID is named like that of the Release.
func (p Ready) ID() resource.ID { return resource.ID{Kind: "release-ready", Name: p.Follows().Name} }

// Follows returns the ID of the Release.
func (p Ready) Follows() resource.ID { return Release{Name: p.Name, Namespace: p.Namespace}.ID() }

// WithoutCustomResources implements resource.CustomResourceProbe.
func (p Ready) WithoutCustomResources() resource.Probe {
	p.Scope = workload.Scope{}
	return p
}

// Takes returns the entry's timeout.
func (p Ready) Takes() time.Duration { return p.Timeout }

// Check returns Kubernetes' reason for the first workload that is not ready. It returns an error if a Job has failed.
func (p Ready) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	c, err := p.API.Open(ctx, env)
	if err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}
	r, err := p.check(ctx, env, c, p.Scope)
	switch {
	case err != nil:
		return kubeapi.RetryProbe(ctx, err)
	case r.Failed:
		return r.Why, errors.New(r.Why.Message)
	}
	return r.Why, nil
}

// Escalation only gives advice, because the workloads are the user's.
func (p Ready) Escalation(c condition.Condition) resource.Escalation {
	advice := resource.WorkloadAdvice(c, "Check the values of chart "+p.Name+", or raise its timeout")
	return resource.Escalation{Advice: advice + ". For details, run: kubectl --namespace " + p.Namespace +
		" get pods,events"}
}

// Report describes the releases of the cluster file, as a list of application.State.
type Report struct {
	API     kubeapi.API `json:"api"`
	Entries []Entry     `json:"entries"`
}

// ID is the same for all clusters.
func (Report) ID() resource.ID { return resource.ID{Kind: "releases", Name: "cluster"} }

// Look returns the state of each release, in the order of r.Entries. A release that cannot be checked has the phase
// Unknown.
func (r Report) Look(ctx context.Context, env *resource.Env) ([]application.State, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}

	states := make([]application.State, len(r.Entries))
	var g errgroup.Group
	g.SetLimit(comparisonsAtOnce)
	for i, e := range r.Entries {
		g.Go(func() error {
			found, err := e.check(ctx, env, c, workload.Scope{})
			if err != nil {
				found.phase = application.Unknown
				found.Why.Message = kube.OneLine(err.Error())
			}
			states[i] = application.State{Name: e.Name, Phase: found.phase, Why: found.Why.Message}
			return nil
		})
	}
	return states, g.Wait()
}
