package workload

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// RolloutUnseen resets the status of a Deployment or DaemonSet to show that its controller has not observed it yet.
// After a restore, the status is stale: for example, it may count Pods as available that were lost with their nodes.
// Apply it while no controller runs; the controllers update the status as soon as they start.
type RolloutUnseen struct {
	Of Rollout `json:"of"`
}

// ID is named after the workload.
func (r RolloutUnseen) ID() resource.ID {
	return resource.ID{Kind: "rollout-unseen", Name: r.Of.ref().String()}
}

// Observe reports in the value "seen" whether the workload's status has an observedGeneration, which Apply resets. A
// missing workload is Absent, and needs no change.
func (r RolloutUnseen) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, err := r.Of.API.Open(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	u, err := c.Get(ctx, r.Of.ref())
	if kube.IsNotFound(err) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, kubeapi.MarkTransient(err)
	}
	observedGeneration, _, _ := unstructured.NestedInt64(u.Object, "status", "observedGeneration")
	return resource.Observed{State: resource.Present,
		Values: map[string]string{"seen": resource.YesNo(observedGeneration > 0)}}, nil
}

// Diff reports the reset of the status.
func (r RolloutUnseen) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("seen") == "yes",
		resource.Change{What: "status", Old: "from the backup", New: "unknown"})
}

// Apply sets the workload's observedGeneration to zero, so that its status counts as outdated until its controller
// updates it. For a Deployment, it also zeroes the status of the ReplicaSets, from which the controller takes the Pod
// counts.
func (r RolloutUnseen) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, err := r.Of.API.Open(ctx, env)
	if err != nil {
		return err
	}
	workload, err := c.Get(ctx, r.Of.ref())
	if err != nil {
		return kubeapi.MarkTransient(err)
	}

	patchStatus := func(ref kube.Ref, status string) error {
		if _, err := c.Patch(ctx, ref, types.MergePatchType, []byte(`{"status":`+status+`}`), "status"); err != nil {
			return kubeapi.MarkTransient(fmt.Errorf("%s: %w", ref, err))
		}
		return nil
	}

	if r.Of.Kind == "Deployment" {
		replicaSetRef := kube.Ref{APIVersion: "apps/v1", Kind: "ReplicaSet", Namespace: r.Of.Namespace}
		replicaSets, err := c.ListMetadata(ctx, replicaSetRef, kube.Query{})
		if err != nil {
			return kubeapi.MarkTransient(err)
		}

		for _, s := range replicaSets {
			// Reset only the ReplicaSets of this Deployment.
			if owners := s.GetOwnerReferences(); len(owners) == 1 && owners[0].UID == workload.GetUID() {
				replicaSetRef.Name = s.Name
				if err := patchStatus(replicaSetRef,
					`{"replicas":0,"fullyLabeledReplicas":0,"readyReplicas":0,"availableReplicas":0,"observedGeneration":0}`); err != nil {
					return err
				}
			}
		}
	}
	return patchStatus(r.Of.ref(), `{"observedGeneration":0}`)
}
