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
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// These limits bound the agent's time and memory for reading the cluster. Beyond them, there is no forecast.
const (
	forecastTime    = 15 * time.Second
	maxForecastPods = 50_000
)

// forecast returns the workloads whose Pods no other node can run. The drains of one plan share their reads.
func (d Drain) forecast(ctx context.Context, memo *resource.Memo, c *kube.Client) ([]capacity.Outage, error) {
	all, err := d.cluster(ctx, memo, c)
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
	outages, err := resource.Memoize(memo, key{all, strings.Join(nodes, " ")},
		func() (map[string][]capacity.Outage, error) { return all.Drain(nodes, d.Unreachable), ctx.Err() })
	return outages[d.Node], err
}

// cluster reads the cluster once for all drains that evict the same Pods.
func (d Drain) cluster(ctx context.Context, memo *resource.Memo, c *kube.Client) (*capacity.Cluster, error) {
	type key string
	return resource.Memoize(memo, key(fmt.Sprint(d.Returns, d.TaintOnly, d.Taints)),
		func() (*capacity.Cluster, error) { return d.readCluster(ctx, c) })
}

// readCluster reads all nodes, volumes and Pods.
func (d Drain) readCluster(ctx context.Context, c *kube.Client) (*capacity.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, forecastTime)
	defer cancel()

	all := capacity.NewCluster()
	pods := 0
	if err := c.EachNode(ctx, "", all.AddNode); err != nil {
		return nil, fmt.Errorf("listing nodes: %w", err)
	}
	if err := kube.Visit(ctx, c, volumeRef(""), kube.Query{}, all.AddVolume); err != nil {
		return nil, fmt.Errorf("listing PersistentVolumes: %w", err)
	}

	err := c.EachPod(ctx, "", func(pod *corev1.Pod) {
		if kube.IsTerminated(pod) || pod.DeletionTimestamp != nil {
			return
		}
		all.AddPod(pod, d.evicts(pod))
		pods++
		if pods > maxForecastPods {
			cancel()
		}
	})
	switch {
	case pods > maxForecastPods:
		return nil, fmt.Errorf("the cluster has more than %d Pods", maxForecastPods)
	case err != nil:
		return nil, fmt.Errorf("listing Pods: %w", err)
	}
	return all, nil
}

const noForecast = "cannot check whether other nodes can run the evicted Pods: "

// outageWarnings returns a warning for each workload that has an outage when the nodes are drained one at a time.
func (r Report) outageWarnings(ctx context.Context, c *kube.Client) (warnings []string) {
	memo := &resource.Memo{}
	nodes := map[string][]string{}
	reasons := map[string]string{}
	for _, node := range r.Nodes {
		outages, err := Drain{Node: node, Returns: true, Unreachable: r.Unreachable}.forecast(ctx, memo, c)
		if err != nil {
			return []string{noForecast + err.Error()}
		}
		for _, o := range outages {
			name := o.String()
			nodes[name] = append(nodes[name], node)
			reasons[name] = cmp.Or(reasons[name], o.Why)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		warnings = append(warnings, fmt.Sprintf("%s during the drain of %s (%s)", name,
			words.Join(nodes[name], kubeapi.MaxNames), reasons[name]))
	}
	return warnings
}
