package workload

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	jobKind, crdKind = "Job", "CustomResourceDefinition"
	// readsAtOnce is the number of objects that are read concurrently.
	readsAtOnce = 8
)

// Awaited reports whether CheckReady checks objects of this kind: Deployments, DaemonSets, StatefulSets, Jobs and
// CustomResourceDefinitions.
func Awaited(r kube.Ref) bool {
	switch r.APIVersion + " " + r.Kind {
	case "apps/v1 Deployment", "apps/v1 DaemonSet", "apps/v1 StatefulSet", "batch/v1 " + jobKind,
		"apiextensions.k8s.io/v1 " + crdKind:
		return true
	}
	return false
}

// Readiness is the result of CheckReady.
type Readiness struct {
	// Why names an object that is not ready, with Kubernetes' reason. It is empty if all objects are ready.
	Why condition.Condition
	// Failed is set if waiting cannot help, because a Job has failed.
	Failed bool
}

// CheckReady checks that workloads are rolled out as Rollout defines it, that Jobs are complete or suspended, and that
// CustomResourceDefinitions are established. It skips other kinds. A missing Job counts as complete, because Kubernetes
// deletes finished Jobs. An error means that the state is unknown.
func CheckReady(ctx context.Context, env *resource.Env, c *kube.Client, objects []kube.Ref) (Readiness, error) {
	var workloads, definitions []kube.Ref
	for _, r := range objects {
		switch {
		case !Awaited(r): // other kinds are not checked
		case r.Kind == crdKind:
			definitions = append(definitions, r)
		default:
			workloads = append(workloads, r)
		}
	}

	// CustomResourceDefinitions can be megabytes long and the caller polls, so read them only once all workloads are
	// ready.
	for _, refs := range [][]kube.Ref{workloads, definitions} {
		pending, err := readPending(ctx, c, refs)
		if err != nil {
			return Readiness{}, err
		}

		for _, p := range pending {
			why, err := p.explain(ctx, env, c)
			if why.Failed() || err != nil {
				why.Message = kube.OneLineOf(why.Message, maxReason)
				// The caller extends its timeout while why.Progress grows. Allow that only for a DaemonSet, whose
				// rollout takes longer in a larger cluster.
				if p.ref.Kind != "DaemonSet" {
					why.Progress = 0
				}
				return Readiness{Why: why, Failed: p.failed}, err
			}
		}
	}
	return Readiness{}, nil
}

// maxReason is the number of characters in a Readiness.
const maxReason = 2000

// pendingObject is an object whose own status does not show that it is ready.
type pendingObject struct {
	ref    kube.Ref
	live   *unstructured.Unstructured // nil if it does not exist
	failed bool
}

// readPending reads the objects concurrently, and returns those that are missing or whose status does not show that
// they are ready, with failed Jobs first.
func readPending(ctx context.Context, c *kube.Client, refs []kube.Ref) ([]pendingObject, error) {
	results := make([]*pendingObject, len(refs))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readsAtOnce)
	for i, r := range refs {
		g.Go(func() error {
			u, err := c.Get(ctx, r)
			switch {
			case kube.IsNotFound(err) && r.Kind == jobKind: // complete: Kubernetes deletes finished Jobs
			case kube.IsNotFound(err):
				results[i] = &pendingObject{ref: r}
			case err != nil:
				return fmt.Errorf("reading %s: %w", r, err)
			case !isReady(u):
				results[i] = &pendingObject{ref: r, live: u, failed: r.Kind == jobKind && hasCondition(u, "Failed")}
			}
			return nil
		})
	}

	if err := g.Wait(); err != nil {
		return nil, err
	}

	var failed, others []pendingObject
	for _, p := range results {
		switch {
		case p == nil: // the object is ready
		case p.failed:
			failed = append(failed, *p)
		default:
			others = append(others, *p)
		}
	}
	return append(failed, others...), nil
}

func isReady(u *unstructured.Unstructured) bool {
	switch u.GetKind() {
	case crdKind:
		return hasCondition(u, "Established")
	case jobKind:
		suspended, _, _ := unstructured.NestedBool(u.Object, "spec", "suspend")
		return suspended || hasCondition(u, "Complete")
	}
	return rolloutProgress(u, noMissingPods) == ""
}

// hasCondition reports whether an object's condition is true.
func hasCondition(u *unstructured.Unstructured, name string) bool {
	conditions, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions")
	return slices.ContainsFunc(conditions, func(item any) bool {
		c, _ := item.(map[string]any)
		return c["type"] == name && c["status"] == string(metav1.ConditionTrue)
	})
}

// explain returns the reason why the object is not ready. It returns the zero Condition for a workload that turns out
// to be rolled out, for example because it lacks only the Pods of dead nodes.
func (p pendingObject) explain(ctx context.Context, env *resource.Env, c *kube.Client) (condition.Condition, error) {
	rollout := Rollout{Kind: p.ref.Kind, Namespace: p.ref.Namespace, Name: p.ref.Name}
	now := env.Kernel.Now()
	switch {
	case p.live == nil:
		return condition.New(condition.NotFound, p.ref.String(), p.ref.String()+" does not exist"), nil
	case p.ref.Kind == crdKind:
		return condition.New(condition.NotReady, p.ref.String(),
			c.Explain(ctx, p.ref.String()+" is not established", now, p.ref)), nil
	case p.ref.Kind != jobKind: // a Deployment, DaemonSet or StatefulSet
		// The caches may still hold the previous revision, so a ready result needs confirmation.
		if why, err := rollout.status(ctx, env, c, kube.Cached); why.Failed() || err != nil {
			return why, err
		}
		return rollout.status(ctx, env, c, kube.Current)
	}

	// The object is a Job.
	why := p.ref.String() + " is not complete"
	subjects := []kube.Ref{p.ref}
	if p.failed {
		why = p.ref.String() + " has failed"
	}

	pods, _ := workloadPods(ctx, c, kube.Cached, p.live) // the Pods only add detail
	trouble, crashed := podTrouble(pods)
	if trouble.Failed() {
		why += "; " + trouble.Message + rollout.crashLog(ctx, c, crashed)
		subjects = append(subjects, kube.PodRef(p.ref.Namespace, crashed.pod))
	}
	why = c.Explain(ctx, why, now, subjects...)
	return condition.New(cmp.Or(trouble.Reason, condition.NotReady), p.ref.String(), why), nil
}

// heldBack returns the number of Pods that a workload's controller does not update because of the workload's settings.
func heldBack(u *unstructured.Unstructured, replicas int64) int64 {
	paused, _, _ := unstructured.NestedBool(u.Object, "spec", "paused")
	strategy, _, _ := unstructured.NestedString(u.Object, "spec", "updateStrategy", "type")
	if paused || strategy == "OnDelete" {
		return replicas
	}
	partition, _, _ := unstructured.NestedInt64(u.Object, "spec", "updateStrategy", "rollingUpdate", "partition")
	return partition
}
