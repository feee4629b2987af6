package drain

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// These limits bound the agent's time and memory for reading the cluster. Beyond them, there is no forecast.
const (
	forecastTime    = 15 * time.Second
	maxForecastPods = 50_000
)

// forecast returns the workloads whose Pods on this node no other node can run. It assumes that the nodes in d.Together
// are drained too. The drains of one plan share their reads and results through memo, which may be nil.
func (d Drain) forecast(ctx context.Context, memo *resource.Memo, c *kube.Client) ([]capacity.Outage, error) {
	cluster, err := d.cluster(ctx, memo, c)
	if err != nil {
		return nil, err
	}
	nodes := d.Together
	if len(nodes) == 0 {
		nodes = []string{d.Node}
	}

	type key struct {
		of    *capacity.Cluster
		nodes string
	}
	outages, err := memo.Memoize(key{of: cluster, nodes: strings.Join(nodes, " ")},
		func() (map[string][]capacity.Outage, error) {
			byNode := cluster.Drain(nodes, d.Unreachable) // only a simulation
			return byNode, ctx.Err()
		})
	return outages[d.Node], err
}

// cluster reads the cluster once for all drains that evict the same Pods.
func (d Drain) cluster(ctx context.Context, memo *resource.Memo, c *kube.Client) (*capacity.Cluster, error) {
	type key string
	return memo.Memoize(key(fmt.Sprint(d.Returns, d.TaintOnly, d.Taints)),
		func() (*capacity.Cluster, error) { return d.readCluster(ctx, c) })
}

// readCluster reads all nodes, volumes and active Pods into a model for the forecast. It fails if the cluster has more
// than maxForecastPods Pods, or if reading takes longer than forecastTime.
func (d Drain) readCluster(ctx context.Context, c *kube.Client) (*capacity.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, forecastTime)
	defer cancel()

	cluster := capacity.NewCluster()
	podCount := 0
	if err := c.EachNode(ctx, "", cluster.AddNode); err != nil {
		return nil, fmt.Errorf("listing nodes: %w", err)
	}
	if err := c.Visit(ctx, volumeRef(""), kube.Query{}, cluster.AddVolume); err != nil {
		return nil, fmt.Errorf("listing PersistentVolumes: %w", err)
	}

	err := c.EachPod(ctx, "", func(pod *corev1.Pod) {
		if kube.IsTerminated(pod) || pod.DeletionTimestamp != nil {
			return
		}
		cluster.AddPod(pod, d.evicts(pod))
		podCount++
		if podCount > maxForecastPods {
			cancel()
		}
	})
	switch {
	case podCount > maxForecastPods:
		return nil, fmt.Errorf("the cluster has more than %d Pods", maxForecastPods)
	case err != nil:
		return nil, fmt.Errorf("listing Pods: %w", err)
	}
	return cluster, nil
}

const noForecast = "cannot check whether other nodes can run the evicted Pods: "

// outageWarnings returns a warning for each workload that has an outage when the nodes are drained one at a time.
func (r Report) outageWarnings(ctx context.Context, c *kube.Client) (warnings []string) {
	memo := &resource.Memo{}
	nodesByOutage := map[string][]string{}
	reasons := map[string]string{}
	for _, node := range r.Nodes {
		outages, err := Drain{Node: node, Returns: true, Unreachable: r.Unreachable}.forecast(ctx, memo, c)
		if err != nil {
			return []string{noForecast + err.Error()}
		}
		for _, o := range outages {
			name := o.String()
			nodesByOutage[name] = append(nodesByOutage[name], node)
			reasons[name] = cmp.Or(reasons[name], o.Why)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(nodesByOutage)) {
		warnings = append(warnings, fmt.Sprintf("%s during the drain of %s (%s)", name,
			words.Join(nodesByOutage[name], kubeapi.MaxNames), reasons[name]))
	}
	return warnings
}
