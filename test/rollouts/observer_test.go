//go:build programs

package rollouts

import (
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// raceTime is the time within which a drain may be unaware that another replica has become unready.
const raceTime = 2 * time.Second

// observer watches Pods and Nodes. It knows only what the API shows.
type observer struct {
	scenario
	api     client
	journal *journal
	// firstCordon is closed when a node is cordoned.
	firstCordon chan struct{}
	noteCordon  func()

	mu      sync.Mutex
	current clusterState
	record  observation
	// revisions holds the newest resource version that each watch has delivered.
	revisions map[apiKind]int
	bootIDs   map[string]string
	// residents holds, for each node with evictions in this run, the Pods that existed there before the first.
	residents map[string]map[types.UID]bool
	// returned holds the workloads of which a Pod was scheduled to a cordoned node.
	returned map[string]bool
	// ownLoss holds the time at which each workload last lost a ready Pod to its controller or its readiness probe.
	ownLoss map[string]time.Time
}

type clusterState struct {
	pods     map[types.UID]*corev1.Pod
	cordoned map[string]bool
}

// observation describes what happened during one command.
type observation struct {
	evictions []eviction
	outages   []outage
	reboots   []observedReboot
	// cordonedAt holds the time of each node's latest cordon.
	cordonedAt map[string]time.Time
	end        clusterState
}

type eviction struct {
	workload, node, pod string
	wasReady            bool
	// isNewcomer is true if the Pod came to the node after the drain's first eviction.
	isNewcomer bool
}

// outage is the loss of a workload's last ready Pod to an eviction or a reboot.
type outage struct {
	workload, node, pod string
	// returned is true if the workload's Pods had come back to a cordoned node.
	returned bool
	// raced is true if the workload had lost another ready Pod by itself within raceTime.
	raced bool
}

type observedReboot struct {
	node   string
	booted time.Time
	// drainTime is the time from the cordon to the boot.
	drainTime time.Duration
	// uncordoned is zero if the node was not uncordoned afterwards.
	uncordoned time.Time
}

func startObserver(api client, s scenario, j *journal) *observer {
	o := &observer{scenario: s, api: api, journal: j, firstCordon: make(chan struct{}),
		current:   clusterState{pods: map[types.UID]*corev1.Pod{}, cordoned: map[string]bool{}},
		record:    observation{cordonedAt: map[string]time.Time{}},
		revisions: map[apiKind]int{}, bootIDs: map[string]string{}, residents: map[string]map[types.UID]bool{},
		returned: map[string]bool{}, ownLoss: map[string]time.Time{}}
	o.noteCordon = sync.OnceFunc(func() { close(o.firstCordon) })
	watch(api, pods, s.Name, o.observePod)
	watch(api, nodes, "", o.observeNode)
	return o
}

// begin starts the observation of a command, and returns the current state.
func (o *observer) begin() clusterState {
	o.mu.Lock()
	o.record = observation{cordonedAt: map[string]time.Time{}}
	clear(o.residents)
	o.mu.Unlock()
	return o.state()
}

// end returns the observation of a command, once the watches have delivered all its changes.
func (o *observer) end() observation {
	o.catchUp(pods, o.Name)
	o.catchUp(nodes, "")
	end := o.state()

	o.mu.Lock()
	defer o.mu.Unlock()
	record := o.record
	record.end = end
	o.record = observation{cordonedAt: map[string]time.Time{}}
	return record
}

func (o *observer) catchUp(k apiKind, namespace string) {
	newest := 0
	for _, object := range list[metav1.PartialObjectMetadata](o.api, k, namespace) {
		newest = max(newest, revision(&object))
	}
	o.api.await(func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		return o.revisions[k] >= newest
	}, "the watch of %s", k)
}

func revision(object metav1.Object) int {
	n, _ := strconv.Atoi(object.GetResourceVersion()) // it is etcd's revision
	return n
}

// awaitDependents gives readiness probes the time to notice that the workload they need is back.
func (o *observer) awaitDependents() {
	poll(raceTime, func() bool {
		current := o.state()
		return !slices.ContainsFunc(o.Workloads, func(w workload) bool {
			return w.Needs != "" && current.count(w.Name, isReady) < o.readyAtStart(w)
		})
	})
}

func (o *observer) state() clusterState {
	o.mu.Lock()
	defer o.mu.Unlock()
	return clusterState{pods: maps.Clone(o.current.pods), cordoned: maps.Clone(o.current.cordoned)}
}

func (o *observer) observeNode(node *corev1.Node, _ bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.revisions[nodes] = max(o.revisions[nodes], revision(node))
	name := node.Name
	now := time.Now()

	if id, known := o.bootIDs[name]; known && id != node.Status.NodeInfo.BootID {
		o.journal.printf("%s has rebooted", name)
		o.record.reboots = append(o.record.reboots,
			observedReboot{node: name, booted: now, drainTime: now.Sub(o.record.cordonedAt[name])})
	}
	o.bootIDs[name] = node.Status.NodeInfo.BootID

	wasCordoned := o.current.cordoned[name]
	o.current.cordoned[name] = node.Spec.Unschedulable
	switch {
	case node.Spec.Unschedulable && !wasCordoned:
		o.journal.printf("%s is cordoned", name)
		o.record.cordonedAt[name] = now
		o.noteCordon()
	case !node.Spec.Unschedulable && wasCordoned:
		o.journal.printf("%s is uncordoned", name)
		for i, r := range o.record.reboots {
			if r.node == name && r.uncordoned.IsZero() {
				o.record.reboots[i].uncordoned = now
			}
		}
	}
}

func (o *observer) observePod(pod *corev1.Pod, deleted bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.revisions[pods] = max(o.revisions[pods], revision(pod))
	old := o.current.pods[pod.UID]
	if old == nil {
		old = &corev1.Pod{}
	}
	workload := pod.Labels[workloadLabel]
	node := pod.Spec.NodeName

	if node != old.Spec.NodeName {
		o.journal.printf("Pod %s is scheduled to %s", pod.Name, node)
		o.returned[workload] = o.returned[workload] || o.current.cordoned[node]
	}
	if isEvicted(pod) && !isEvicted(old) {
		o.noteEviction(pod)
	}

	o.current.pods[pod.UID] = pod
	if deleted {
		delete(o.current.pods, pod.UID)
	}
	ready := isReady(pod) && !deleted
	if ready != isReady(old) {
		o.journal.printf("%s: %d ready (%s on %s)", workload, o.current.count(workload, isReady), pod.Name, node)
	}
	if isReady(old) && !ready {
		o.noteLoss(old, pod)
	}
}

func (o *observer) noteEviction(pod *corev1.Pod) {
	node := pod.Spec.NodeName
	if o.residents[node] == nil {
		o.residents[node] = map[types.UID]bool{}
		for uid, other := range o.current.pods {
			o.residents[node][uid] = other.Spec.NodeName == node
		}
	}

	o.journal.printf("Pod %s is evicted from %s", pod.Name, node)
	o.record.evictions = append(o.record.evictions, eviction{workload: pod.Labels[workloadLabel], node: node,
		pod: pod.Name, wasReady: isReady(pod), isNewcomer: !o.residents[node][pod.UID]})
}

// noteLoss records that a Pod is no longer ready.
func (o *observer) noteLoss(old, pod *corev1.Pod) {
	workload := pod.Labels[workloadLabel]
	wasRebooted := pod.Status.Reason == shutdownReason || (hasRestarted(pod) && !hasRestarted(old))
	switch {
	case !isEvicted(pod) && !wasRebooted:
		o.ownLoss[workload] = time.Now()
	case o.current.count(workload, isReady) == 0:
		o.record.outages = append(o.record.outages, outage{workload: workload, node: pod.Spec.NodeName, pod: pod.Name,
			returned: o.returned[workload], raced: time.Since(o.ownLoss[workload]) < raceTime})
	}
}

// count returns the number of a workload's Pods that match.
func (s clusterState) count(workload string, matches func(*corev1.Pod) bool) int {
	n := 0
	for _, pod := range s.pods {
		if pod.Labels[workloadLabel] == workload && matches(pod) {
			n++
		}
	}
	return n
}

func (s clusterState) isReadyOn(workload, node string) bool {
	return s.count(workload, func(pod *corev1.Pod) bool { return pod.Spec.NodeName == node && isReady(pod) }) > 0
}

// isReady reports whether a Service would send requests to a Pod.
func isReady(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

func isEvicted(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.DisruptionTarget && c.Reason == "EvictionByEvictionAPI"
	})
}

func hasEnded(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded
}

func hasRestarted(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.RestartCount > 0
	})
}
