package drain

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

// scaled holds the fields of a Deployment or a StatefulSet that count its replicas.
type scaled struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		Replicas int `json:"replicas"`
	} `json:"spec"`
	Status struct {
		ReadyReplicas int `json:"readyReplicas"`
	} `json:"status"`
}

// listDownToOne names the Deployments and StatefulSets that want several replicas and have one ready. With two lists,
// a plan avoids reading the workloads of every node.
func listDownToOne(ctx context.Context, c *kube.Client) (sets.Set[string], error) {
	names := sets.New[string]()
	for _, kind := range []string{"Deployment", "StatefulSet"} {
		err := c.Visit(ctx, kube.Ref{APIVersion: "apps/v1", Kind: kind}, kube.Query{}, func(o *scaled) {
			if o.Spec.Replicas > 1 && o.Status.ReadyReplicas == 1 {
				names.Insert(kind + " " + o.Metadata.Namespace + "/" + o.Metadata.Name)
			}
		})
		if err != nil {
			return nil, fmt.Errorf("listing %ss: %w", kind, err)
		}
	}
	return names, nil
}

// findDegraded returns the workloads at which a drain of the Pods would stop, because they are down to one ready
// replica and no other is starting. The Pods must be on one node.
func (d Drain) findDegraded(ctx context.Context, c *kube.Client, pods []*corev1.Pod, downToOne sets.Set[string],
	now time.Time) ([]replicas.Resident, error) {
	suspects := lists.Filter(pods, func(p *corev1.Pod) bool { return downToOne.Has(capacity.Workload(p)) })
	residents, err := d.survey(ctx, c, suspects, now)
	return lists.Filter(residents, func(r replicas.Resident) bool { return r.Degraded }), err
}

// survey returns the baselines of the workloads of Pods that must leave the node.
func (d Drain) survey(ctx context.Context, c *kube.Client, pods []*corev1.Pod,
	now time.Time) ([]replicas.Resident, error) {
	leaving, err := withTies(ctx, c, pods)
	if err != nil {
		return nil, err
	}
	return replicas.Survey(leaving, replicas.NewReader(ctx, c, now), d.Limit(), now)
}

// DescribeDegraded explains why a drain would stop at a workload that is down to one ready replica.
func DescribeDegraded(r replicas.Resident) string {
	return fmt.Sprintf("%s is down to one ready replica (%s)", r.Workload, r.LastReplica)
}
