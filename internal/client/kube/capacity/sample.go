package capacity

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// MaxSample is the number of workers examined for each of the two questions (pending Pods and idle workers). Their Pods
// must be read, and a cluster may have a hundred times as many workers.
const MaxSample = 50

// Schedulable reports whether a node is Ready and not cordoned.
func Schedulable(node *corev1.Node) bool { return !node.Spec.Unschedulable && isReady(node) }

func isReady(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// Sample chooses the workers to examine, because reading the Pods of all workers is too expensive in a large cluster.
// It chooses up to MaxSample workers that use the least CPU, or the last ones if there are no metrics. If addEachKind
// is set, it adds one worker of each combination of size, labels and taints, for up to MaxSample combinations, largest
// first. The result keeps the order of nodes.
func Sample(nodes []*corev1.Node, cpuUsage map[string]int64, addEachKind bool) []*corev1.Node {
	chosen := map[string]bool{}
	sorted := slices.Clone(nodes)
	slices.Reverse(sorted) // among equally used workers, prefer the last
	slices.SortStableFunc(sorted, func(a, b *corev1.Node) int {
		return cmp.Compare(cpuUsage[a.Name], cpuUsage[b.Name])
	})
	for _, n := range sorted[:min(MaxSample, len(sorted))] {
		chosen[n.Name] = true
	}

	if addEachKind {
		slices.SortStableFunc(sorted, func(a, b *corev1.Node) int {
			return cmp.Or(b.Status.Allocatable.Cpu().Cmp(*a.Status.Allocatable.Cpu()),
				cmp.Compare(gibibytes(b), gibibytes(a)))
		})
		chosenKinds := map[string]bool{}
		for _, n := range sorted {
			if kind := kindOf(n); !chosenKinds[kind] && len(chosenKinds) < MaxSample {
				chosenKinds[kind] = true
				chosen[n.Name] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n *corev1.Node) bool { return !chosen[n.Name] })
}

// gibibytes returns allocatable memory rounded down to GiB, because identical machines differ by a few pages.
func gibibytes(n *corev1.Node) int64 { return n.Status.Allocatable.Memory().Value() >> 30 }

func kindOf(n *corev1.Node) string {
	labels := maps.Clone(n.Labels)
	delete(labels, corev1.LabelHostname)
	kind := fmt.Sprint(n.Status.Allocatable.Cpu(), gibibytes(n), labels)
	for _, t := range n.Spec.Taints {
		kind += " " + t.ToString()
	}
	return kind
}
