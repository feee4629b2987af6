package operation

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

// A modelApp is a user's Deployment, alone in the namespace of its name.
type modelApp struct {
	name     string
	replicas int
	// start is the time that a Pod needs to become ready.
	start time.Duration
	// volumes, if not nil, lists the nodes that each have the volume for one Pod.
	volumes []string
	// imageOn, if not empty, names the only node on which its Pods start.
	imageOn string
	// stuck is true if its new Pods never get beyond ContainerCreating.
	stuck bool
	// busy is true if its user keeps scaling and redeploying it.
	busy bool

	// desired holds the size of the ReplicaSet of each revision.
	desired []int
	pods    []*corev1.Pod
	// outage is the time without a ready Pod, evictions their number, and reads that of requests for the workload.
	outage           time.Duration
	evictions, reads int
}

// podModel stands for the scheduler, the workload controllers and the kubelets. The cluster model's mutex guards it.
type podModel struct {
	random *rand.Rand
	apps   []*modelApp
	// nodes lists the nodes that take Pods, and room how many each takes. queued lists those that have QueuedTaint.
	nodes, queued []string
	room          int
	now           time.Time
	created       int
}

// advancePods simulates each second up to the present.
func (w *clusterModel) advancePods() {
	for m := w.pods; m != nil && time.Since(m.now) >= time.Second; m.now = m.now.Add(time.Second) {
		for _, a := range m.apps {
			m.roll(a)
			m.replicate(a)
			for _, pod := range a.pods {
				w.runPod(a, pod)
			}
			if a.ready() == 0 {
				a.outage += time.Second
			}
		}
	}
}

func (a *modelApp) ready() int { return lists.Count(a.pods, kube.IsPodReady) }

func (a *modelApp) owner(revision int) string { return fmt.Sprint(a.name, "-", revision) }

// roll imitates a user, and a Deployment controller with maxUnavailable 0.
func (m *podModel) roll(a *modelApp) {
	if a.busy && m.random.IntN(40) == 0 {
		a.replicas = 2 + m.random.IntN(3)
	}
	if a.desired == nil || (a.busy && m.random.IntN(90) == 0 && len(a.pods) == a.replicas) {
		a.desired = append(a.desired, 0)
	}
	newest := len(a.desired) - 1
	a.desired[newest] = a.replicas
	if old := slices.IndexFunc(a.desired[:newest], func(n int) bool { return n > 0 }); old >= 0 &&
		a.ready() > a.replicas {
		a.desired[old]--
	}
}

func (m *podModel) replicate(a *modelApp) {
	for revision := max(0, len(a.desired)-4); revision < len(a.desired); revision++ {
		owner := a.owner(revision)
		own := lists.Filter(a.pods, func(p *corev1.Pod) bool { return p.OwnerReferences[0].Name == owner })
		if len(own) > a.desired[revision] {
			a.delete(own[max(0, slices.IndexFunc(own, func(p *corev1.Pod) bool { return !kube.IsPodReady(p) }))])
		}

		for range a.desired[revision] - len(own) {
			m.created++
			name := fmt.Sprint(owner, "-", m.created)
			a.pods = append(a.pods, &corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Namespace: a.name, Name: name, UID: types.UID(name),
					CreationTimestamp: metav1.NewTime(m.now),
					Labels:            map[string]string{"pod-template-hash": fmt.Sprint(revision)},
					OwnerReferences: []metav1.OwnerReference{
						{Name: owner, UID: types.UID(owner), Controller: new(true)}}},
				Spec: corev1.PodSpec{RestartPolicy: corev1.RestartPolicyAlways,
					Containers: []corev1.Container{{ReadinessProbe: &corev1.Probe{}}}}})
		}
	}
}

func (a *modelApp) delete(pod *corev1.Pod) {
	a.pods = lists.Filter(a.pods, func(other *corev1.Pod) bool { return other != pod })
}

func (w *clusterModel) runPod(a *modelApp, pod *corev1.Pod) {
	if kube.IsPodReady(pod) {
		return
	}
	if pod.Spec.NodeName == "" {
		pod.Spec.NodeName = w.schedule(a)
		pod.Status.StartTime = &metav1.Time{Time: w.pods.now}
	}

	pod.Status = (corev1.PodStatus{StartTime: pod.Status.StartTime})
	switch {
	case pod.Spec.NodeName == "":
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Reason: "Unschedulable"}}
	case a.imageOn != "" && a.imageOn != pod.Spec.NodeName:
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{
			{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}}}
	case a.stuck:
	case w.pods.now.Sub(pod.Status.StartTime.Time) >= a.start:
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	}
}

// schedule returns the node for a new Pod, or "" if none takes it.
func (w *clusterModel) schedule(a *modelApp) string {
	m := w.pods
	nodes := w.pods.nodes
	if a.volumes != nil {
		nodes = lists.Filter(a.volumes, func(node string) bool { return len(a.podsOn(node)) == 0 })
	}
	nodes = lists.Filter(nodes, func(node string) bool { return !w.isDrained(node) && len(m.podsOn(node)) < m.room })
	if done := lists.Filter(nodes, func(node string) bool { return !slices.Contains(m.queued, node) }); done != nil {
		nodes = done
	}
	if nodes == nil {
		return ""
	}
	return oneOf(m.random, nodes...)
}

func (w *clusterModel) isDrained(node string) bool {
	return w.machines[node].drained || w.machines[node].rebootCordon
}

func (a *modelApp) podsOn(node string) []*corev1.Pod {
	return lists.Filter(a.pods, func(p *corev1.Pod) bool { return p.Spec.NodeName == node })
}

func (m *podModel) podsOn(node string) (pods []*corev1.Pod) {
	for _, a := range m.apps {
		pods = append(pods, a.podsOn(node)...)
	}
	return pods
}

func (m *podModel) app(name string) *modelApp {
	a, _ := lists.Find(m.apps, func(a *modelApp) bool { return a.name == name })
	return a
}

// leaving returns the Pods that a drain of a node must evict.
func (m *podModel) leaving(node string) []replicas.Pod {
	return lists.Map(m.podsOn(node),
		func(p *corev1.Pod) replicas.Pod { return replicas.Pod{Pod: p, Tied: m.app(p.Namespace).volumes != nil} })
}

// IsDraining implements replicas.Cluster. No Pod of the model tolerates a cordon.
func (*podModel) IsDraining(string) (bool, error) { return false, nil }

// WouldTake implements replicas.Cluster.
func (*podModel) WouldTake(*corev1.Pod) (bool, error) { return true, nil }

// Workload implements replicas.Cluster.
func (m *podModel) Workload(e facts.Evicted) (replicas.Workload, error) {
	a := m.app(e.Namespace)
	a.reads++
	for revision, desired := range a.desired {
		if a.owner(revision) == e.Name {
			return replicas.Workload{Desired: desired, Total: a.replicas, Pods: a.pods}, nil
		}
	}
	return replicas.Workload{}, nil
}

// queryPods answers the reports about workloads with the agent's own functions.
func (w *clusterModel) queryPods(r resource.Report, result any) (err error) {
	w.advancePods()
	switch m := cmp.Or(w.pods, &podModel{}); r := r.(type) {
	case kubenode.Queue:
		m.queued = r.Nodes
	case drain.ResidentsReport:
		*result.(*[]replicas.Resident), err = replicas.Survey(m.leaving(r.Drain.Node), m.Workload, r.Drain.Limit(),
			m.now)
	case drain.Recordon:
		node := w.machines[r.Node]
		node.rebootCordon = r.Reboot && !node.cordoned
		node.drained = !r.Reboot
	case drain.BudgetReport:
		if node := w.machines[r.Drain.Node]; node.blockShows && node.blocked() {
			*result.(*string) = "a budget is full"
		}
	case drain.RecoveryReport:
		found := result.(*drain.RecoveryFound)
		found.Closed, found.Drained = w.isDrained(r.Node), w.isDrained(r.Node)
		found.Workloads, err = replicas.Recoveries(r.Evicted, m.Workload, m.now)
	}
	return err
}

func (m *podModel) unqueue(node string) {
	if m != nil {
		m.queued = lists.Filter(m.queued, func(other string) bool { return other != node })
	}
}

// evict empties a cordoned node, as far as the real keeper allows.
func (w *clusterModel) evict(d drain.Drain) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	m := w.pods
	residents, err := replicas.Survey(m.leaving(d.Node), m.Workload, d.Limit(), m.now)
	keeper := d.Keeper(residents, func(warning string) { w.note("warning: %s", warning) })
	for err == nil && len(m.podsOn(d.Node)) > 0 {
		var decision replicas.Decision
		decision, err = keeper.Decide(m.leaving(d.Node), m, m.now)
		for _, pod := range m.podsOn(d.Node) {
			if err == nil && decision.Held[pod.UID] == "" {
				w.note("%s is evicted from %s", pod.Name, d.Node)
				m.app(pod.Namespace).delete(pod)
				m.app(pod.Namespace).evictions++
			}
		}
		w.mu.Unlock()
		time.Sleep(time.Second)
		w.mu.Lock()
		if w.advancePods(); w.killed() {
			err = errKilled
		}
	}

	w.machines[d.Node].drained = err == nil
	return err
}
