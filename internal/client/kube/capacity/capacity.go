// Package capacity estimates whether a cluster needs another worker or could do without one: which Pods are pending for
// lack of CPU or memory, and which workers are idle. Like the scheduler, it uses resource requests. It has no side
// effects. It models resources, taints and node affinity, and treats the scheduler's other rules conservatively.
// It also predicts which Pods have nowhere to go when nodes are drained.
package capacity

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	quantity "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	requests "k8s.io/component-helpers/resource"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"
)

// Worker is a schedulable node and its Pods.
type Worker struct {
	Node *corev1.Node
	Pods []Pod
	// Removable is true if the node may be suggested for removal from the cluster when it is idle. This requires that
	// worker is the host's only role.
	Removable bool
}

// Pod holds the fields of a Pod that matter for placement. It is kept small because there may be very many.
type Pod struct {
	name     string // "shop/web-0"
	owner    string // UID of its controller; empty if it has none
	requests amounts
	// requestsWithDefaults adds the scheduler's defaults for containers without requests, which also use resources.
	requestsWithDefaults amounts
	tolerations          []corev1.Toleration
	affinity             nodeaffinity.RequiredNodeAffinity

	daemon, static bool
	// tiedToNode is set if the Pod may have data or devices on its node.
	tiedToNode bool
	// onePerNode is set if the Pod must not share a node with other Pods of its controller.
	onePerNode bool
	// topologyKeys lists the node labels in the Pod's rules about other Pods. A move that keeps the values of these
	// labels violates none of the rules.
	topologyKeys []string
}

// NewPod extracts the placement fields of a Pod.
func NewPod(pod *corev1.Pod) Pod {
	// The scheduler assumes these amounts for a container without requests when it scores nodes.
	defaultRequests := corev1.ResourceList{corev1.ResourceCPU: quantity.MustParse("100m"),
		corev1.ResourceMemory: quantity.MustParse("200Mi")}
	mayBeOnNode := func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil || v.HostPath != nil }

	p := Pod{
		name: pod.Namespace + "/" + pod.Name, tolerations: pod.Spec.Tolerations,
		affinity: nodeaffinity.GetRequiredNodeAffinity(pod),
		requests: amountsOf(requests.PodRequests(pod, requests.PodResourcesOptions{})),
		requestsWithDefaults: amountsOf(requests.PodRequests(pod,
			requests.PodResourcesOptions{NonMissingContainerRequests: defaultRequests})),
		tiedToNode: len(pod.Spec.ResourceClaims) > 0 || slices.ContainsFunc(pod.Spec.Volumes, mayBeOnNode),
	}

	p.requests[corev1.ResourcePods] = 1 // each Pod counts against the node's limit on Pods
	_, p.static = pod.Annotations[corev1.MirrorPodAnnotationKey]
	if owner := metav1.GetControllerOfNoCopy(pod); owner != nil {
		p.owner = string(owner.UID)
		p.daemon = owner.Kind == "DaemonSet"
	}
	p.readRules(pod.Spec)
	return p
}

// readRules summarizes the Pod's host ports, topology spread constraints and required Pod affinity and anti-affinity,
// ignoring their selectors. It sets p.onePerNode if replicas cannot share a node, because of a host port or a rule that
// spreads them by host name. It adds the topology keys of all other rules to p.topologyKeys.
func (p *Pod) readRules(spec corev1.PodSpec) {
	addSpreadKey := func(key string) {
		if key == corev1.LabelHostname {
			p.onePerNode = true
		} else {
			p.topologyKeys = append(p.topologyKeys, key)
		}
	}

	if len(hostPorts(&spec)) > 0 {
		p.onePerNode = true
	}

	for _, c := range spec.TopologySpreadConstraints {
		if c.WhenUnsatisfiable == corev1.DoNotSchedule {
			addSpreadKey(c.TopologyKey)
		}
	}

	if a := spec.Affinity; a != nil && a.PodAntiAffinity != nil {
		for _, term := range a.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
			addSpreadKey(term.TopologyKey)
		}
	}
	if a := spec.Affinity; a != nil && a.PodAffinity != nil {
		for _, term := range a.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
			p.topologyKeys = append(p.topologyKeys, term.TopologyKey)
		}
	}
}

// MayRunOn reports whether taints and node affinity allow the Pod on a node.
func (p Pod) MayRunOn(node *corev1.Node) bool {
	return p.tolerates(node.Spec.Taints) && p.selects(node)
}

func (p Pod) tolerates(taints []corev1.Taint) bool { return Tolerates(p.tolerations, taints) }

// Tolerates reports whether a Pod with the tolerations may be scheduled on a node with the taints.
func Tolerates(tolerations []corev1.Toleration, taints []corev1.Taint) bool {
	_, repelled := scheduling.FindMatchingUntoleratedTaint(klog.Logger{}, taints, tolerations,
		func(t *corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule }, true)
	return !repelled
}

// ToleratesCordon reports whether a Pod can be scheduled on cordoned nodes.
func ToleratesCordon(pod *corev1.Pod) bool { return Tolerates(pod.Spec.Tolerations, cordonTaint()) }

func cordonTaint() []corev1.Taint {
	return []corev1.Taint{{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}}
}

// FitsAlone reports whether a node could run the Pod if it ran no other.
func (p Pod) FitsAlone(node *corev1.Node) bool { return newBin(node, nil).fits(p) }

func (p Pod) selects(node *corev1.Node) bool {
	matches, _ := p.affinity.Match(node) // the API has validated the affinity
	return matches
}

// largestFirst orders Pods for placement. Small ones would otherwise leave no room for large ones.
func largestFirst(a, b Pod) int {
	return cmp.Or(cmp.Compare(b.requests[corev1.ResourceCPU], a.requests[corev1.ResourceCPU]),
		cmp.Compare(b.requests[corev1.ResourceMemory], a.requests[corev1.ResourceMemory]), cmp.Compare(a.name, b.name))
}

// amounts holds resource quantities: CPU in millicores, all others in whole units.
type amounts map[corev1.ResourceName]int64

func amountsOf(list corev1.ResourceList) amounts {
	a := amounts{}
	for name, q := range list {
		a[name] = q.Value()
		if name == corev1.ResourceCPU {
			a[name] = q.MilliValue()
		}
	}
	return a
}

// bin is a node on which the placement of Pods is simulated.
type bin struct {
	node   *corev1.Node
	free   amounts
	owners map[string]bool
}

func newBin(node *corev1.Node, pods []Pod) bin {
	b := bin{node, amountsOf(node.Status.Allocatable), map[string]bool{}}
	for _, p := range pods {
		b.put(p)
	}
	return b
}

func (b bin) clone() bin { return bin{b.node, maps.Clone(b.free), maps.Clone(b.owners)} }

func (b bin) fits(p Pod) bool {
	return b.hasRoom(p) && (!p.onePerNode || !b.owners[p.owner]) && p.MayRunOn(b.node)
}

func (b bin) hasRoom(p Pod) bool {
	for name, amount := range p.requests {
		if amount > 0 && amount > b.free[name] {
			return false
		}
	}
	return true
}

func (b bin) put(p Pod) {
	for name, amount := range p.requests {
		b.free[name] -= amount
	}
	b.owners[p.owner] = true
}
