package objectset

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// checkTime limits one check of an entry's workloads.
const checkTime = 20 * time.Second

// Ready checks that the objects in the scope of an entry are ready.
type Ready struct {
	API     kubeapi.API    `json:"api"`
	Entry   string         `json:"entry"`
	Objects []kube.Ref     `json:"objects"`
	Scope   workload.Scope `json:"scope,omitzero"`
	// Wait is the time that the objects may take.
	Wait time.Duration `json:"-"`
}

// Probes returns the probe of an entry. An entry has none if it has nothing to wait for, or if it hands its objects
// over, after which their state is no longer its concern.
func (e Entry) Probes() []resource.Probe {
	objects := lists.Filter(refsOf(e.Objects), e.Scope.Includes)
	if e.CreateOnce || len(objects) == 0 {
		return nil
	}
	return []resource.Probe{Ready{API: e.API, Entry: e.Name, Objects: objects, Scope: e.Scope, Wait: e.Wait}}
}

// ID is named after the entry.
func (p Ready) ID() resource.ID { return resource.ID{Kind: "manifest-ready", Name: p.Entry} }

// Follows returns the ID of the entry.
func (p Ready) Follows() resource.ID { return Entry{Name: p.Entry}.ID() }

// WithoutCustomResources implements resource.CustomResourceProbe.
func (p Ready) WithoutCustomResources() resource.Probe {
	p.Scope = workload.Scope{}
	return p
}

// Takes returns the entry's timeout.
func (p Ready) Takes() time.Duration { return p.Wait }

// Check names an object that is not ready. A failed Job is an error.
func (p Ready) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	limited, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()

	c, err := p.API.Open(limited, env)
	if err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}
	r, err := p.Scope.CheckReady(limited, env, c, p.Objects)
	switch {
	case err != nil:
		return kubeapi.RetryProbe(ctx, err)
	case r.Failed:
		return r.Why, errors.New(r.Why.Message + ". To run the Job again, delete it with kubectl")
	}
	return r.Why, nil
}

// Escalation gives advice, because Kubewright never restarts a user's workloads.
func (p Ready) Escalation(c condition.Condition) resource.Escalation {
	return resource.Escalation{Advice: resource.WorkloadAdvice(c,
		"Correct manifest "+p.Entry+", or raise its timeout if it is only slow")}
}

// Report returns the state of each named entry as a []application.State. It reads the records, not the files.
type Report struct {
	API     kubeapi.API `json:"api"`
	Entries []string    `json:"entries"`
}

// ID is the same for every report.
func (Report) ID() resource.ID { return resource.ID{Kind: "manifests", Name: "cluster"} }

// Look checks the entries concurrently.
func (r Report) Look(ctx context.Context, env *resource.Env) ([]application.State, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	states := make([]application.State, len(r.Entries))
	return states, concurrently(len(states), func(i int) error {
		states[i] = stateOf(ctx, env, c, r.Entries[i])
		return nil
	})
}

// stateOf returns the state of an entry, from its record and the readiness of the recorded objects. A failed request
// makes the state Unknown.
func stateOf(ctx context.Context, env *resource.Env, c *kube.Client, entry string) application.State {
	state := func(p application.Phase, why string) application.State {
		return application.State{Name: entry, Phase: p, Why: kube.OneLineOf(why, maxError)}
	}
	stored, err := manifestOwner(entry).readRecord(ctx, c)
	switch {
	case err != nil:
		return state(application.Unknown, err.Error())
	case !stored.exists():
		return state(application.NotApplied, "")
	case !stored.Applied:
		return state(application.Failed, cmp.Or(stored.Error, "the last apply is still running or was interrupted"))
	}

	ready, err := workload.CheckReady(ctx, env, c, stored.refs())
	switch {
	case err != nil:
		return state(application.Unknown, err.Error())
	case ready.Why.Failed():
		return state(application.NotReady, ready.Why.Message)
	}
	return state(application.Ready, "")
}
