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
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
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

// isIgnored reports whether no controller has processed a workload, although one has had time to.
func (w *workloadObject) isIgnored(now time.Time) bool {
	return w.Status.ObservedGeneration == 0 && now.Sub(w.Metadata.CreationTimestamp.Time) > reactionTime
}

// ID is the same on every host.
func (WorkloadsReport) ID() resource.ID {
	return resource.ID{Kind: "blocked-workloads", Name: "cluster"}
}

// Look returns the blocked workloads. It reads events only if a DaemonSet or StatefulSet lacks Pods, because those
// kinds have no failure condition.
func (r WorkloadsReport) Look(ctx context.Context, env *resource.Env) ([]BlockedWorkload, error) {
	return query(ctx, env, r.API, reportTime, func(ctx context.Context, c *kube.Client) ([]BlockedWorkload, error) {
		scan := workloadScan{now: env.Kernel.Now(), blocked: []BlockedWorkload{}}
		for _, kind := range []string{"Deployment", "DaemonSet", "StatefulSet"} {
			all := kube.Ref{APIVersion: "apps/v1", Kind: kind}
			err := c.Visit(ctx, all, kube.Query{}, func(w *workloadObject) { scan.add(kind, w) })
			if err != nil {
				return nil, fmt.Errorf("listing %ss: %w", kind, err)
			}
		}

		err := scan.addFailedCreates(ctx, c)
		return scan.blocked, err
	})
}

// workloadScan collects the result of a WorkloadsReport.
type workloadScan struct {
	now     time.Time
	blocked []BlockedWorkload
	unready int // the number of entries in blocked that have Unready set
	// lackingPods lists the DaemonSets and StatefulSets that are blocked if they have a recent FailedCreate event.
	lackingPods []workloadIdentity
}

// workloadIdentity pairs a workload with the UID by which events refer to it.
type workloadIdentity struct {
	ref kube.Ref
	uid types.UID
}

// add records a workload as blocked if it has no ready replica, reports a failure, or is ignored by its controller. A
// DaemonSet or StatefulSet that lacks Pods is kept for addFailedCreates, because only events show its failures.
func (s *workloadScan) add(kind string, w *workloadObject) {
	ref := kube.Ref{APIVersion: "apps/v1", Kind: kind, Namespace: w.Metadata.Namespace, Name: w.Metadata.Name}
	if w.isUnready(s.now) && s.unready < maxUnready {
		s.blocked = append(s.blocked, BlockedWorkload{Ref: ref, Unready: true})
		s.unready++
	}
	if w.Metadata.DeletionTimestamp != nil {
		return
	}

	switch failure := w.failure(); {
	case failure != "":
		s.blocked = append(s.blocked, BlockedWorkload{Ref: ref, Failure: failure})
	case kind != "Deployment" && w.lacksPods():
		s.lackingPods = append(s.lackingPods, workloadIdentity{ref: ref, uid: w.Metadata.UID})
	case kind == "Deployment" && w.isIgnored(s.now):
		s.blocked = append(s.blocked, BlockedWorkload{Ref: ref}) // without a Failure, the entry means "ignored"
	}
}

// addFailedCreates adds the workloads that lack Pods and have a recent FailedCreate event.
func (s *workloadScan) addFailedCreates(ctx context.Context, c *kube.Client) error {
	if len(s.lackingPods) == 0 {
		return nil
	}

	failures, err := readFailures(ctx, c, "FailedCreate") // returns a partial result with an error
	for _, w := range s.lackingPods {
		if f, failed := failures[w.uid]; failed && s.now.Sub(f.last) <= maxRetryPause {
			s.blocked = append(s.blocked, BlockedWorkload{Ref: w.ref, Failure: f.message})
		}
	}

	// A truncated list of events is no error once any workload is known to be blocked, because the check fails either
	// way. The entries of s.blocked that only report unready replicas do not count.
	foundBlocked := len(s.blocked) > s.unready
	if foundBlocked && errors.Is(err, kube.ErrTruncated) {
		return nil
	}
	return err
}

// maxRetryPause exceeds the longest pause between a controller's retries, which is 1,000 s.
const maxRetryPause = 20 * time.Minute
