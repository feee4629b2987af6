package kubehealth

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// WorkloadsReport finds Deployments, DaemonSets and StatefulSets whose Pods are not being created, or are all unready.
// Its result is a list of BlockedWorkload. It does not list ReplicaSets, which are ten times as many: a Deployment
// repeats their failures.
type WorkloadsReport struct {
	API kubeapi.API `json:"api"`
}

// BlockedWorkload describes a workload whose Pods are not being created, or are all unready.
type BlockedWorkload struct {
	Ref kube.Ref `json:"ref"`
	// Failure quotes the controller's FailedCreate message. It is empty if no controller has ever processed the
	// workload.
	Failure string `json:"failure,omitempty"`
	// Unready marks an entry that only reports that no replica is ready. The workload may have another entry.
	Unready bool `json:"unready,omitempty"`
}

// maxUnready limits the entries for workloads without a ready replica.
const maxUnready = 1000

// reactionTime is the time within which a working controller, scheduler or kubelet reacts to a new object.
const reactionTime = time.Minute

type workloadObject struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		Replicas int32 `json:"replicas"`
	} `json:"spec"`
	Status struct {
		ObservedGeneration     int64              `json:"observedGeneration"`
		Replicas               int32              `json:"replicas"`
		ReadyReplicas          int32              `json:"readyReplicas"`
		NumberReady            int32              `json:"numberReady"`
		CurrentNumberScheduled int32              `json:"currentNumberScheduled"`
		DesiredNumberScheduled int32              `json:"desiredNumberScheduled"`
		Conditions             []metav1.Condition `json:"conditions"`
	} `json:"status"`
}

// failure returns the message of a Deployment that cannot create its ReplicaSet or its Pods.
func (w *workloadObject) failure() string {
	for _, kind := range []string{"ReplicaFailure", "Progressing"} {
		c := meta.FindStatusCondition(w.Status.Conditions, kind)
		if c != nil && (c.Reason == "FailedCreate" || c.Reason == "ReplicaSetCreateError") {
			return kube.OneLine(c.Message)
		}
	}
	return ""
}

func (w *workloadObject) lacksPods() bool {
	return w.Status.Replicas < w.Spec.Replicas || w.Status.CurrentNumberScheduled < w.Status.DesiredNumberScheduled
}

// isUnready reports whether a workload should have replicas, has had time to start, and has no ready one.
func (w *workloadObject) isUnready(now time.Time) bool {
	return w.Spec.Replicas+w.Status.DesiredNumberScheduled > 0 && w.Status.ReadyReplicas+w.Status.NumberReady == 0 &&
		w.Metadata.DeletionTimestamp == nil && now.Sub(w.Metadata.CreationTimestamp.Time) > reactionTime
}

// ID is the same on every host.
func (WorkloadsReport) ID() resource.ID {
	return resource.ID{Kind: "blocked-workloads", Name: "cluster"}
}

// Look reads events only if a DaemonSet or StatefulSet lacks Pods, because those kinds have no failure condition.
func (r WorkloadsReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	return query(ctx, env, r.API, reportTime, func(ctx context.Context, c *kube.Client) ([]BlockedWorkload, error) {
		list := []BlockedWorkload{}
		now := env.Kernel.Now()
		var short []types.UID
		unready := 0
		refs := map[types.UID]kube.Ref{}
		for _, kind := range []string{"Deployment", "DaemonSet", "StatefulSet"} {
			all := kube.Ref{APIVersion: "apps/v1", Kind: kind}
			if err := kube.Visit(ctx, c, all, kube.Query{}, func(w *workloadObject) {
				m := w.Metadata
				ref := kube.Ref{APIVersion: all.APIVersion, Kind: kind, Namespace: m.Namespace, Name: m.Name}
				ignored := w.Status.ObservedGeneration == 0 && now.Sub(m.CreationTimestamp.Time) > reactionTime
				if w.isUnready(now) && unready < maxUnready {
					list = append(list, BlockedWorkload{Ref: ref, Unready: true})
					unready++
				}

				switch failure := w.failure(); {
				case m.DeletionTimestamp != nil:
				case failure != "":
					list = append(list, BlockedWorkload{Ref: ref, Failure: failure})
				case kind != "Deployment" && w.lacksPods():
					short = append(short, m.UID)
					refs[m.UID] = ref
				case kind == "Deployment" && ignored:
					list = append(list, BlockedWorkload{Ref: ref})
				}
			}); err != nil {
				return nil, fmt.Errorf("listing %ss: %w", kind, err)
			}
		}

		if len(short) == 0 {
			return list, nil
		}

		failures, err := readFailures(ctx, c, "FailedCreate")
		for _, uid := range short {
			if f, failed := failures[uid]; failed && now.Sub(f.last) <= maxRetryPause {
				list = append(list, BlockedWorkload{Ref: refs[uid], Failure: f.message})
			}
		}
		if len(list) > unready && errors.Is(err, kube.ErrTruncated) { // the check fails either way
			return list, nil
		}
		return list, err
	})
}

// maxRetryPause exceeds the longest pause between a controller's retries, which is 1,000 s.
const maxRetryPause = 20 * time.Minute
