// Package testpod contains the requests with which a node is tested: starting a small Pod, using its network, and
// deleting it. They are sent as reports, because they are no part of the desired state, need no lock, and leave nothing
// behind. The package does not decide when a node is tested, or what a failure means.
package testpod

import (
	"context"
	"net/netip"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const (
	// startTime limits each stage of a Pod's start. The Pod needs about a second for all of them,
	// because its image is on the node, but a small or emulated host needs much longer.
	startTime = 20 * time.Second
	// stopTime is how long the kubelet may take to confirm that the Pod has stopped.
	stopTime = 5 * time.Second
	// pollEvery is the interval at which the Pod is read.
	pollEvery = 200 * time.Millisecond
)

// Start creates a test Pod, waits until it runs, and reads its log. Its result is a Started.
type Start struct {
	API kubeapi.API `json:"api"`
	// Name must be unique, so that concurrent commands do not use each other's Pods.
	Name  string `json:"name"`
	Node  string `json:"node"`
	Image string `json:"image"`
	// Trial, if not nil, describes the Pod to start instead of the default one.
	Trial  *Trial     `json:"trial,omitempty"`
	Policy PolicyMode `json:"policy,omitempty"`
	// Patience extends the time limit: the start does not count as stuck until this time has passed.
	Patience time.Duration `json:"patience,omitempty"`
}

// Started describes a test Pod. The other fields are set only if Failure is not.
type Started struct {
	Failure condition.Condition `json:"failure,omitzero"`
	UID     string              `json:"uid,omitempty"`
	Address netip.Addr          `json:"address,omitzero"`
	// Service is the address of the Service that Deploy created. Address has the same IP family.
	Service netip.Addr `json:"service,omitzero"`
	// NodePort is set if that Service has one.
	NodePort NodePort `json:"nodePort,omitzero"`
	// Log is the reason why the API server cannot read the Pod's log.
	Log    condition.Condition `json:"log,omitzero"`
	Policy PolicyState         `json:"policy,omitzero"`

	hasSandbox bool // known only on the host that waits for the Pod
}

// ID is named after the Pod.
func (s Start) ID() resource.ID { return resource.ID{Kind: "test-pod-start", Name: s.Name} }

// Look creates the test Pod, waits until it runs, checks that its log can be read, and returns a Started. A failed test
// is part of that result; Look returns an error only if the API does not work.
func (s Start) Look(ctx context.Context, env *resource.Env) (Started, error) {
	c, err := s.API.Open(ctx, env)
	if err != nil {
		return Started{}, err
	}
	if err := s.create(ctx, c); err != nil {
		return rejected("a new Pod", err)
	}
	policy := createPolicy(ctx, c, s.Name, s.Policy)

	pod, failure, err := s.await(ctx, env, c)
	if err != nil || failure.Failed() {
		return Started{Failure: failure}, err
	}
	started := Started{UID: string(pod.UID), Policy: policy}
	started.Address, _ = netip.ParseAddr(pod.Status.PodIP) // Address stays zero if the Pod has no IP address

	ctx, cancel := context.WithTimeout(ctx, kube.KubeletTime)
	defer cancel()
	// The log's content is irrelevant: the request tests the connection from the API server to the kubelet.
	const (
		previousRun = false
		lineCount   = 1
	)
	if _, err := c.Log(ctx, pod.Namespace, pod.Name, containerName, previousRun, lineCount); err != nil {
		started.Log = condition.Newf(condition.ConnectionFailed, "kubelet",
			"the API server cannot get logs from the kubelet: %v", err)
	}
	return started, nil
}

// await waits until the Pod runs, or returns Kubernetes' reason why it does not.
func (s Start) await(ctx context.Context, env *resource.Env, c *kube.Client) (*corev1.Pod, condition.Condition, error) {
	var pod *corev1.Pod
	err := awaitStages(ctx, env, s.Patience, func(ctx context.Context) (stage, string, error) {
		current, err := c.Read[corev1.Pod](ctx, podRef(s.Name))
		if err != nil {
			return ended, "", err
		}
		pod = current

		state := s.stateOf(pod)
		return stageOf(state, hasSandbox(pod)), state.Message, nil
	})
	if err != nil || pod == nil {
		return nil, condition.New(condition.NotChecked, "", "the API did not return the test Pod in time"), err
	}

	state := s.stateOf(pod)
	if state.Failed() {
		state = condition.New(state.Reason, "",
			"a new Pod does not start: "+c.Explain(ctx, state.Message, env.Kernel.Now(), podRef(s.Name)))
	}
	return pod, state, nil
}

// stateOf returns the reason why the Pod is not usable. A trial must also be ready.
func (s Start) stateOf(pod *corev1.Pod) condition.Condition {
	state := stateOf(pod)
	if !state.Failed() && s.Trial != nil && !kube.IsPodReady(pod) {
		return condition.New(condition.Starting, "", "it runs, but is not ready")
	}
	return state
}

// stateOf returns the reason why a test Pod does not run, or the zero Condition if it runs.
func stateOf(pod *corev1.Pod) condition.Condition {
	for _, s := range pod.Status.ContainerStatuses {
		if s.Name == containerName && s.State.Running != nil {
			return condition.Condition{}
		}
		// A reason in the Pod's own status, such as Evicted, is the better explanation, and is reported below.
		if t := s.State.Terminated; t != nil && pod.Status.Reason == "" {
			return condition.New(condition.Crashed, "", kube.OneLine(resource.WithReason(t.Reason, t.Message)))
		}
	}

	message := kube.OneLine(resource.WithReason(pod.Status.Reason, pod.Status.Message))
	switch waiting := kube.FirstWaiting(pod); {
	case strings.HasPrefix(pod.Status.Reason, "OutOf"): // the kubelet rejected the Pod, as with OutOfpods
		return condition.New(condition.NodeFull, "", message)
	case pod.Status.Phase == corev1.PodFailed:
		return condition.New(condition.ContainerFailed, "", message)
	case waiting.Failed():
		return waiting
	}
	return condition.New(condition.NotStarted, "", "the kubelet does not report on it")
}

// Delete deletes a test Pod, its NetworkPolicy and their owner, if they exist. Its result is true.
type Delete struct {
	API  kubeapi.API `json:"api"`
	Name string      `json:"name"`
	// Wait selects waiting until the Pod is gone, even if its kubelet never confirms that.
	Wait bool `json:"wait,omitempty"`
}

// ID is named after the Pod.
func (d Delete) ID() resource.ID { return resource.ID{Kind: "test-pod-delete", Name: d.Name} }

// Look deletes the test Pod, its policy and then their owner, an expiring Job, so that they expire if a deletion fails.
// If Wait is set, it waits at most stopTime for the Pod to disappear, and then deletes it without a grace period. The
// result true is only a placeholder.
func (d Delete) Look(ctx context.Context, env *resource.Env) (bool, error) {
	c, err := d.API.Open(ctx, env)
	if err != nil {
		return true, err
	}
	for _, ref := range []kube.Ref{podRef(d.Name), policyRef(d.Name), ownerRef(d.Name)} {
		if err := c.Delete(ctx, ref); err != nil {
			return true, err
		}
	}
	if !d.Wait {
		return true, nil
	}

	// The poll never succeeds: it ends with an error, normally NotFound, or at the time limit.
	var remaining *corev1.Pod // the Pod as it was last read, or nil if no read has succeeded
	_, err = resource.Poll(ctx, env, pollEvery, stopTime, func(ctx context.Context) (string, error) {
		pod, err := c.Read[corev1.Pod](ctx, podRef(d.Name))
		if err == nil {
			remaining = pod
		}
		return "the test Pod is terminating", err
	})
	if kube.IsNotFound(err) || remaining == nil {
		return true, nil
	}
	return true, c.DeleteNow(ctx, remaining)
}
