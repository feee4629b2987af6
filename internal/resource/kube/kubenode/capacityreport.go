package kubenode

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	quantity "k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// CapacityReport checks whether the cluster needs another worker or could do without one. Its result is a Capacity. It
// never lists all Pods, only unscheduled Pods and the Pods on a sample of workers; API servers have an index for both
// queries.
type CapacityReport struct {
	API kubeapi.API `json:"api"`
	// Workers lists the hosts with the worker role, in cluster file order. Staying lists the workers that also have
	// another role.
	Workers []string `json:"workers"`
	Staying []string `json:"staying,omitempty"`
}

// Capacity describes the effect of adding or removing a worker.
type Capacity struct {
	Pending capacity.Pending `json:"pending"`
	// Idle is empty if an additional worker would help.
	Idle []capacity.Idle `json:"idle,omitempty"`
	// Workers is the number of workers that accept Pods. Examined is the number of workers whose Pods were read.
	Workers  int `json:"workers"`
	Examined int `json:"examined"`
}

// capacityTime limits this advisory report so that it does not use up the time of other reports in the same request.
const capacityTime = 15 * time.Second

// ID is the same on every host.
func (CapacityReport) ID() resource.ID { return resource.ID{Kind: "capacity", Name: "cluster"} }

// Look works out whether another worker would take the Pods that are pending for lack of CPU or memory. If not, it
// searches a sample of the workers for idle ones.
func (r CapacityReport) Look(ctx context.Context, env *resource.Env) (Capacity, error) {
	ctx, cancel := context.WithTimeout(ctx, capacityTime)
	defer cancel()

	c, err := r.API.Open(ctx, env)
	if err != nil {
		return Capacity{}, err
	}
	const unscheduled = "" // the node name of a Pod that has no node
	starved, err := podsOn(ctx, c, unscheduled, capacity.Starved)
	if err != nil {
		return Capacity{}, fmt.Errorf("listing pending Pods: %w", err)
	}

	nodes, err := r.nodes(ctx, c)
	if err != nil {
		return Capacity{}, fmt.Errorf("listing nodes: %w", err)
	}
	var cpuByNode map[string]int64
	if len(nodes) > capacity.MaxSample { // metrics only serve to choose the sample
		cpuByNode = usedCPU(ctx, c)
	}

	var workers []capacity.Worker
	addEachKind := len(starved) > 0 // a pending Pod may fit only on one kind of worker
	for _, n := range capacity.Sample(nodes, cpuByNode, addEachKind) {
		pods, err := podsOn(ctx, c, n.Name, func(*corev1.Pod) bool { return true })
		if err != nil {
			return Capacity{}, fmt.Errorf("listing the Pods on %s: %w", n.Name, err)
		}
		hasOtherRole := slices.Contains(r.Staying, n.Name)
		workers = append(workers, capacity.Worker{Node: n, Pods: pods, Removable: !hasOtherRole})
	}

	result := Capacity{Pending: capacity.Place(starved, workers), Workers: len(nodes), Examined: len(workers)}
	if result.Pending.Like == "" { // no additional worker would take a pending Pod
		result.Idle = capacity.FindIdle(workers)
	}
	return result, nil
}

// nodes returns the workers that accept Pods, in the order of Workers.
func (r CapacityReport) nodes(ctx context.Context, c *kube.Client) ([]*corev1.Node, error) {
	byName := map[string]*corev1.Node{}
	workers := sets.New(r.Workers...)
	err := c.EachNode(ctx, "spec.unschedulable!=true", func(n *corev1.Node) {
		if workers.Has(n.Name) && capacity.Schedulable(n) {
			// Drop the fields that make up most of a Node's size, to save memory.
			n.ManagedFields = nil
			n.Status.Images = nil
			byName[n.Name] = n
		}
	})

	var nodes []*corev1.Node
	for _, name := range r.Workers {
		if n := byName[name]; n != nil {
			nodes = append(nodes, n)
		}
	}
	return nodes, err
}

// podsOn returns the non-terminated Pods on a node for which wanted returns true. An empty node name selects
// unscheduled Pods.
func podsOn(ctx context.Context, c *kube.Client, node string, wanted func(*corev1.Pod) bool) ([]capacity.Pod, error) {
	var pods []capacity.Pod
	// Up to 100 of these lists run in a row, and a current one can wait 100 ms for the API server's cache.
	q := kube.Query{Fields: "spec.nodeName=" + node + ",status.phase!=Succeeded,status.phase!=Failed", Read: kube.Cached}
	err := c.Visit(ctx, kube.PodRef("", ""), q, func(pod *corev1.Pod) {
		if wanted(pod) {
			pods = append(pods, capacity.NewPod(pod))
		}
	})
	return pods, err
}

// usedCPU returns CPU usage in millicores by node name. The result is empty if no metrics-server responds.
func usedCPU(ctx context.Context, c *kube.Client) map[string]int64 {
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	list, _ := c.List(ctx, kube.Ref{APIVersion: "metrics.k8s.io/v1beta1", Kind: "NodeMetrics"}, "")
	used := map[string]int64{}
	for _, m := range list {
		text, _, _ := unstructured.NestedString(m.Object, "usage", "cpu")
		amount, _ := quantity.ParseQuantity(text)
		used[m.GetName()] = amount.MilliValue()
	}
	return used
}
