//go:build programs

package rollouts

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// scenario describes a cluster, and what happens while its nodes are rebooted.
type scenario struct {
	// Name is also the namespace of the workloads.
	Name string
	// Nodes is the number of workers, which are named w1, w2 and so on. The control plane is not a node.
	Nodes  int
	Reboot []string
	// Concurrent lets two nodes reboot at a time after the canary.
	Concurrent bool
	// Abrupt turns graceful node shutdown off, so that the Pods on a rebooted node restart and keep their UIDs.
	Abrupt    bool
	Workloads []workload
	Action    action
	Retry     retry
	// Want holds the results that a named case requires beyond the invariants.
	Want expectation
}

type workload struct {
	Name string
	Kind kind
	// Replicas is ignored for a DaemonSet.
	Replicas  int
	Placement placement `json:",omitempty"`
	// Node is the node on which all Pods start, if the placement has one.
	Node string `json:",omitempty"`
	// Tolerant Pods tolerate every NoSchedule taint, and so the cordon.
	Tolerant bool   `json:",omitempty"`
	Budget   budget `json:",omitempty"`
	Health   health `json:",omitempty"`
	// NewPods is the fate of the Pods that start during the run. For a DaemonSet, it applies to rebooted nodes only.
	NewPods fate `json:",omitempty"`
	// Needs names a workload without which these Pods are not ready.
	Needs string `json:",omitempty"`
}

type kind string

const (
	deployment  kind = "Deployment"
	statefulSet kind = "StatefulSet"
	daemonSet   kind = "DaemonSet"
	job         kind = "Job" // it never finishes, and fails when its Pod is stopped
)

type placement string

const (
	anywhere placement = ""
	spread   placement = "anti-affinity"
	full     placement = "fills every node"
	// The remaining placements start all Pods on workload.Node.
	together    placement = "starts on one node"
	pinned      placement = "node selector"
	noRoom      placement = "other nodes are full"
	localVolume placement = "local volume"
	sharedClaim placement = "shared ReadWriteOnce claim"
)

type budget string

const (
	noBudget     budget = ""
	openBudget   budget = "maxUnavailable 1"
	closedBudget budget = "maxUnavailable 0"
	// Rook treats the OSDs of a node like this.
	operatorBudget budget = "maxUnavailable 1, until an operator sees the first eviction"
)

// health is the state of a workload before the run.
type health string

const (
	healthy  health = ""
	degraded health = "only one Pod is ready"
	broken   health = "no Pod is ready"
)

type fate string

const (
	readySoon fate = ""
	readyLate fate = "ready late"
	// Pods with the remaining fates never become ready.
	creating     fate = "ContainerCreating"
	initializing fate = "PodInitializing"
	pullFails    fate = "ImagePullBackOff"
	crashLoops   fate = "CrashLoopBackOff"
	configError  fate = "CreateContainerConfigError"
	unready      fate = "running but unready"
	rejected     fate = "rejected at creation"
)

func (f fate) becomesReady() bool { return f == readySoon || f == readyLate }

// action is a user's change to a workload during the run. Its zero value changes nothing.
type action struct {
	Verb     verb
	Workload string
	// Replicas is the new number of a workload that is scaled.
	Replicas int
	// Delay is the time after the first cordon.
	Delay time.Duration
}

type verb string

const (
	scale    verb = "scale"
	redeploy verb = "redeploy"
	remove   verb = "delete"
)

func (a action) String() string {
	if a.Verb == scale {
		return fmt.Sprintf("scale %s to %d", a.Workload, a.Replicas)
	}
	return fmt.Sprintf("%s %s", a.Verb, a.Workload)
}

// retry is the user's reaction to a failed run.
type retry string

const (
	noRetry        retry = ""
	rerun          retry = "rerun"
	cancelAndRerun retry = "cancel and rerun"
)

func (s scenario) String() string {
	lines := []string{fmt.Sprintf("%s: %d nodes, reboot %v, concurrent %t, abrupt %t, retry %q",
		s.Name, s.Nodes, s.Reboot, s.Concurrent, s.Abrupt, s.Retry)}
	for _, w := range s.Workloads {
		text, _ := json.Marshal(w) // a workload has only strings, numbers and booleans
		lines = append(lines, string(text))
	}
	if s.Action.Verb != "" {
		lines = append(lines, fmt.Sprintf("%s, %s after the first cordon", s.Action, s.Action.Delay))
	}
	return strings.Join(lines, "\n  ")
}

func (s scenario) nodeNames() (names []string) {
	for i := range s.Nodes {
		names = append(names, fmt.Sprint("w", i+1))
	}
	return names
}

// workload returns the zero value for an unknown name.
func (s scenario) workload(name string) workload {
	for _, w := range s.Workloads {
		if w.Name == name {
			return w
		}
	}
	return workload{}
}

// readyAtStart returns the number of a workload's Pods that are ready before the run.
func (s scenario) readyAtStart(w workload) int {
	switch {
	case w.Health == broken:
		return 0
	case w.Health == degraded:
		return 1
	case w.Kind == daemonSet:
		return s.Nodes
	}
	return w.Replicas
}

func (w workload) hasReplicas() bool { return w.Kind == deployment || w.Kind == statefulSet }

// isTied reports whether the workload's Pods name workload.Node, themselves or through their volume.
func (w workload) isTied() bool { return w.Placement == pinned || w.Placement == localVolume }

// isConfined reports whether the workload's Pods can run only on workload.Node.
func (w workload) isConfined() bool {
	return w.isTied() || w.Placement == noRoom
}

// dice draws the parts of a scenario.
type dice struct{ *rand.Rand }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func pick[T any](d dice, choices ...T) T { return choices[d.IntN(len(choices))] }

// draw returns the scenario of a seed. At most one of its workloads has a fault, because the first fault ends a run,
// and would hide the others.
func draw(seed int) scenario {
	d := dice{rand.New(rand.NewPCG(uint64(seed), 0))}
	s := scenario{Name: fmt.Sprint("seed-", seed), Nodes: pick(d, 1, 2, 2, 2, 3, 3, 3, 4)}
	s.Reboot = s.nodeNames()
	if d.oneIn(3) {
		s.Reboot = s.Reboot[:1+d.IntN(s.Nodes)]
	}
	s.Concurrent = len(s.Reboot) > 2 && d.oneIn(2)
	s.Abrupt = d.oneIn(3)
	s.Retry = pick(d, noRetry, noRetry, rerun, cancelAndRerun)

	for i := range 2 + d.IntN(4) {
		s.Workloads = append(s.Workloads, d.workload(s, i))
	}
	if !d.oneIn(3) {
		d.addFault(s, &s.Workloads[d.IntN(len(s.Workloads))])
	}
	d.addDependencies(s.Workloads)
	if d.oneIn(3) {
		s.Action = d.action(s.Workloads)
	}
	if d.oneIn(2) {
		s.Workloads = append(s.Workloads, d.storage(s))
	}
	return s
}

// storage returns a workload that can leave its node only because an operator opens its budget.
func (d dice) storage(s scenario) workload {
	return workload{Name: "storage", Kind: pick(d, deployment, statefulSet), Replicas: 2,
		Placement: pick(d, pinned, localVolume), Node: pick(d, s.Reboot...), Budget: operatorBudget}
}

func (d dice) workload(s scenario, index int) workload {
	k := pick(d, deployment, deployment, deployment, statefulSet, statefulSet, daemonSet, daemonSet, job)
	w := workload{Name: fmt.Sprint(strings.ToLower(string(k)), index), Kind: k, Replicas: 1}
	if w.Kind == job {
		return w
	}

	w.NewPods = pick(d, readySoon, readySoon, readyLate)
	if w.hasReplicas() {
		d.place(s, &w)
		w.Tolerant = d.oneIn(6)
	}
	switch {
	case d.oneIn(10):
		w.Health = broken
		w.NewPods = crashLoops
	case w.hasReplicas() && d.oneIn(5):
		w.Budget = openBudget
	}
	return w
}

func (d dice) place(s scenario, w *workload) {
	w.Replicas = pick(d, 1, 2, 2, 3)
	if w.NewPods == readyLate { // a StatefulSet starts its Pods in turn, and all must meet the deadline
		w.Replicas = min(w.Replicas, 2)
	}

	w.Placement = pick(d, anywhere, spread, full, together, together, together,
		pinned, noRoom, localVolume, sharedClaim)
	switch w.Placement {
	case anywhere:
	case spread:
		w.Replicas = min(w.Replicas, s.Nodes)
	case full:
		w.Replicas = s.Nodes
	default:
		w.Node = pick(d, s.nodeNames()...)
	}
}

func (d dice) addFault(s scenario, w *workload) {
	if w.Kind == job || w.Health == broken {
		return
	}
	if w.hasReplicas() && d.oneIn(4) {
		w.Budget = closedBudget
		return
	}

	if w.Replicas > 1 && d.oneIn(5) {
		w.Health = degraded
	}
	w.NewPods = pick(d, creating, initializing, pullFails, crashLoops, configError, unready, rejected)
	if w.Kind == daemonSet && s.Abrupt && w.NewPods == rejected { // the DaemonSet would need no new Pod
		w.NewPods = crashLoops
	}
}

// addDependencies makes the readiness of some workloads depend on one that has no fault.
func (d dice) addDependencies(all []workload) {
	i := slices.IndexFunc(all, func(w workload) bool {
		return w.hasReplicas() && w.Health == healthy && w.NewPods.becomesReady()
	})
	if i < 0 {
		return
	}
	for other := range all {
		w := &all[other]
		if (w.Kind == daemonSet && d.oneIn(2)) || (w.hasReplicas() && other != i && d.oneIn(6)) {
			w.Needs = all[i].Name
		}
	}
}

func (d dice) action(all []workload) action {
	w := pick(d, all...)
	isNeeded := slices.ContainsFunc(all, func(other workload) bool { return other.Needs == w.Name })
	if w.Kind == job || isNeeded {
		return action{}
	}

	a := action{Verb: pick(d, redeploy, redeploy, remove), Workload: w.Name}
	a.Delay = pick(d, 0, 500*time.Millisecond, 1500*time.Millisecond)
	if w.hasReplicas() && d.oneIn(2) {
		a.Verb = scale
		a.Replicas = pick(d, 0, w.Replicas-1, w.Replicas+1)
	}
	return a
}
