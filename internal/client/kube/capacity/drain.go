package capacity

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	scheduling "k8s.io/component-helpers/scheduling/corev1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/labelindex"
)

// Cluster predicts whether evicted Pods can run elsewhere. Add its nodes and volumes before its Pods. It does not model
// preemption, device claims or limits on attached volumes.
type Cluster struct {
	nodes  []*host
	byName map[string]*host
	// volumes holds the node affinity of bound volumes, by claim: "shop/data".
	volumes map[string]*corev1.NodeSelector
	// These index all Pods, their anti-affinity terms, and the Pods that use host ports.
	pods           labelindex.Objects[*resident]
	antiAffinities labelindex.Selectors[antiAffinity]
	byHostPort     map[corev1.ContainerPort][]*resident
	// replicas counts Pods by workload, and ready those that are ready.
	replicas, ready map[string]int
}

// host is a node with its Pods.
type host struct {
	bin
	pods []*resident
}

// resident is a Pod on a node.
type resident struct {
	Pod
	neighborRules
	on        *host
	workload  string // "Deployment shop/web"; empty if the Pod has no controller
	volumes   []*corev1.NodeSelector
	evictable bool // a drain of its node evicts the Pod
}

// NewCluster returns an empty cluster.
func NewCluster() *Cluster {
	return &Cluster{byName: map[string]*host{}, volumes: map[string]*corev1.NodeSelector{}, replicas: map[string]int{},
		ready: map[string]int{}, pods: labelindex.Objects[*resident]{},
		antiAffinities: labelindex.Selectors[antiAffinity]{}, byHostPort: map[corev1.ContainerPort][]*resident{}}
}

// AddNode adds a node, and takes ownership of it.
func (c *Cluster) AddNode(node *corev1.Node) {
	// these make up most of a Node's size
	node.ManagedFields = nil
	node.Status.Images = nil
	h := &host{bin: newBin(node, nil)}
	c.nodes = append(c.nodes, h)
	c.byName[node.Name] = h
}

// AddVolume records the nodes on which a volume is available.
func (c *Cluster) AddVolume(pv *corev1.PersistentVolume) {
	claim := pv.Spec.ClaimRef
	affinity := pv.Spec.NodeAffinity
	if claim != nil && affinity != nil && affinity.Required != nil && pv.Status.Phase != corev1.VolumeReleased {
		c.volumes[claim.Namespace+"/"+claim.Name] = affinity.Required
	}
}

// AddPod adds a Pod if its node is known. The argument evicted is true if a drain of that node evicts the Pod.
func (c *Cluster) AddPod(pod *corev1.Pod, evicted bool) {
	h := c.byName[pod.Spec.NodeName]
	if h == nil {
		return
	}
	p := &resident{Pod: NewPod(pod), neighborRules: neighborRulesOf(pod), on: h, workload: Workload(pod),
		evictable: evicted}
	for _, v := range pod.Spec.Volumes {
		if v.PersistentVolumeClaim == nil {
			continue
		}
		// Only a volume with a node affinity limits where the Pod can move.
		if nodeAffinity := c.volumes[pod.Namespace+"/"+v.PersistentVolumeClaim.ClaimName]; nodeAffinity != nil {
			p.volumes = append(p.volumes, nodeAffinity)
		}
	}

	// Reserve the Pod's resources, and index it for the affinity and host port rules of other Pods.
	h.put(p.Pod)
	h.pods = append(h.pods, p)
	c.pods.Add(p.namespace, p.labels, p)
	for _, t := range p.antiAffinityTerms {
		c.antiAffinities.Add(t.namespaces, t.pods, antiAffinity{term: t, owner: p})
	}

	for _, port := range p.hostPorts {
		c.byHostPort[port] = append(c.byHostPort[port], p)
	}

	c.replicas[p.workload]++
	if kube.IsPodReady(pod) {
		c.ready[p.workload]++
	}
}

// IsOnlyReplica reports whether a Pod is the only ready one of a workload that is meant to keep running.
func (c *Cluster) IsOnlyReplica(pod *corev1.Pod) bool {
	name := Workload(pod)
	return name != "" && c.ready[name] == 1 && kube.IsPodReady(pod) && pod.DeletionTimestamp == nil &&
		pod.Spec.RestartPolicy == corev1.RestartPolicyAlways
}

// Workload names the workload of a Pod, such as "Deployment shop/web". It returns "" if the Pod has no controller.
func Workload(pod *corev1.Pod) string {
	owner := metav1.GetControllerOfNoCopy(pod)
	if owner == nil {
		return ""
	}
	if name, found := strings.CutSuffix(owner.Name, "-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey]); found {
		return "Deployment " + pod.Namespace + "/" + name
	}
	return owner.Kind + " " + pod.Namespace + "/" + owner.Name
}

// Outage lists the Pods of one workload on one drained node that no other node can run.
type Outage struct {
	Workload string   `json:"workload"`
	Pods     []string `json:"pods"`
	// Partial is true if other Pods of the workload stay, or can move.
	Partial bool `json:"partial,omitempty"`
	// Why counts the other nodes by what keeps the first Pod away: "other nodes: 1 cordoned, 3 tainted".
	Why string `json:"why"`
}

func (o Outage) String() string {
	if o.Partial {
		return "partial outage of " + o.Workload
	}
	return "outage of " + o.Workload
}

// Drain returns the outages, by node, if the given nodes are drained together. Unreachable nodes take no Pods, even if
// they are still Ready. Drain does not change the cluster, and may be called concurrently.
func (c *Cluster) Drain(nodes, unreachable []string) map[string][]Outage {
	sim := simulation{Cluster: c, excluded: map[*host]obstacle{}, moved: map[*resident]*host{}, filled: map[*host]bin{}}
	for _, name := range unreachable {
		sim.excluded[c.byName[name]] = isUnreachable
	}

	outages := map[string][]Outage{}
	unplacedByWorkload := map[string]int{}
	for _, p := range sim.evict(nodes) {
		why := sim.place(p)
		if why == "" { // another node takes the Pod
			continue
		}

		unplacedByWorkload[p.workload]++
		nodeOutages := outages[p.on.node.Name]
		i := slices.IndexFunc(nodeOutages, func(o Outage) bool { return o.Workload == p.workload })
		if i < 0 {
			i = len(nodeOutages)
			nodeOutages = append(nodeOutages, Outage{Workload: p.workload, Why: why})
		}
		nodeOutages[i].Pods = append(nodeOutages[i].Pods, p.name)
		outages[p.on.node.Name] = nodeOutages
	}

	// An outage is partial if some Pods of the workload keep running or have found another node.
	for _, nodeOutages := range outages {
		for i, o := range nodeOutages {
			nodeOutages[i].Partial = unplacedByWorkload[o.Workload] < c.replicas[o.Workload]
		}
	}
	return outages
}

// obstacle is a reason why a node does not take a Pod. It follows a number of nodes in messages.
type obstacle string

const (
	isDrained     obstacle = "also drained"
	isUnreachable obstacle = "unreachable"
	isCordoned    obstacle = "cordoned"
	isNotReady    obstacle = "not Ready"
	isTainted     obstacle = "tainted"
	isNotSelected obstacle = "excluded by node selector or affinity"
	lacksVolume   obstacle = "without its volume"
	isFull        obstacle = "without free capacity"
	hasNeighbors  obstacle = "excluded by Pod affinity, topology spread or host ports"
)

// simulation holds the differences that a drain makes to a cluster.
type simulation struct {
	*Cluster
	excluded map[*host]obstacle
	// moved holds the new node of each evicted Pod, or nil while it has none.
	moved map[*resident]*host
	// filled holds the remaining capacity of the nodes that have received Pods.
	filled map[*host]bin
}

// evict marks the nodes as drained and takes their evictable Pods off them. It returns the Pods that a controller would
// re-create, in the order in which to place them on other nodes.
func (s simulation) evict(nodes []string) (replaced []*resident) {
	for _, name := range nodes {
		h := s.byName[name]
		if h == nil || s.excluded[h] == isDrained { // unknown, or listed twice
			continue
		}
		s.excluded[h] = isDrained

		for _, p := range h.pods {
			if p.evictable {
				s.moved[p] = nil // on no node, until it is placed
			}
			if p.evictable && p.workload != "" { // a Pod without a controller is not re-created
				replaced = append(replaced, p)
			}
		}
	}

	// Place Pods with Pod affinity last, so that the Pods they must run next to already have a node.
	slices.SortFunc(replaced, func(a, b *resident) int {
		return cmp.Or(len(a.affinityTerms)-len(b.affinityTerms), largestFirst(a.Pod, b.Pod))
	})
	return replaced
}

// place moves an evicted Pod to the first node that takes it, and returns "". If there is no such node, it returns the
// number of nodes for each obstacle: "other nodes: 1 cordoned, 3 tainted".
func (s simulation) place(p *resident) string {
	nodesByObstacle := map[obstacle]int{}
	neighborsAllow := s.neighborFilter(p)
	for _, h := range s.nodes {
		if h == p.on {
			continue
		}
		// Use the node's capacity after earlier placements in this simulation, if there were any.
		room, hasNewPods := s.filled[h]
		if !hasNewPods {
			room = h.bin
		}

		switch why := cmp.Or(s.excluded[h], p.obstacleOn(room)); {
		case why != "":
			nodesByObstacle[why]++
		case !neighborsAllow(h):
			nodesByObstacle[hasNeighbors]++
		default:
			s.moved[p] = h
			if !hasNewPods {
				s.filled[h] = room.clone() // the Cluster itself must not change
			}
			s.filled[h].put(p.Pod)
			return ""
		}
	}

	var reasons []string
	for _, why := range slices.Sorted(maps.Keys(nodesByObstacle)) {
		reasons = append(reasons, fmt.Sprintf("%d %s", nodesByObstacle[why], why))
	}
	return "other nodes: " + cmp.Or(strings.Join(reasons, ", "), "none")
}

// obstacleOn returns why a node cannot run the Pod, or "" if it can. It does not check the rules about other Pods, such
// as Pod affinity.
func (p *resident) obstacleOn(b bin) obstacle {
	unavailableHere := func(volume *corev1.NodeSelector) bool {
		matches, _ := scheduling.MatchNodeSelectorTerms(b.node, volume) // the API has validated the terms
		return !matches
	}
	switch {
	case b.node.Spec.Unschedulable && !p.tolerates(cordonTaint()):
		return isCordoned
	case !isReady(b.node):
		return isNotReady
	case !p.tolerates(b.node.Spec.Taints):
		return isTainted
	case !p.selects(b.node):
		return isNotSelected
	case slices.ContainsFunc(p.volumes, unavailableHere):
		return lacksVolume
	case !b.hasRoom(p.Pod):
		return isFull
	}
	return ""
}
