package kubeapi

import (
	"context"
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kubewright/kubewright/internal/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// Rollout asks whether a Deployment, DaemonSet or StatefulSet runs as it was applied last. At most so many Pods of a
// DaemonSet may be missing as there are nodes that are not ready; of others, those may be that are on nodes nobody
// hears of, if one is available: Kubernetes itself takes them to be lost after 5 minutes only, and who applies while a
// host is dead need not wait for that.
type Rollout struct {
	API       API    `json:"api"`
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// Rounds are in how many groups of nodes one after the other a DaemonSet is rolled out; 0 if that is no matter.
	Rounds int `json:"-"`
	// After is what its Pods cannot be scheduled without. It is not waited for until the user has installed that.
	After Prerequisites `json:"after,omitzero"`
}

// roundTime is how long a round may take: the Pod ends, the next one starts, and has to run for a while
// (minReadySeconds).
const roundTime = 25 * time.Second

// RoundsOf are the rounds of a DaemonSet on so many nodes of which a tenth may be without its Pod at a time
// (maxUnavailable, which is rounded up).
func RoundsOf(nodes int) int {
	atOnce := max(1, (nodes+9)/10)
	return (nodes + atOnce - 1) / atOnce
}

// Takes is how long it may take.
func (p Rollout) Takes() time.Duration { return time.Duration(p.Rounds) * roundTime }

// ID names what is rolled out: "DaemonSet kube-system/kube-proxy".
func (p Rollout) ID() resource.ID { return resource.ID{Kind: "rollout", Name: p.ref().String()} }

func (p Rollout) ref() kube.Ref {
	return kube.Ref{APIVersion: "apps/v1", Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}
}

// Check reads it. What is unhealthy is how many Pods lack, and what keeps one of them.
func (p Rollout) Check(ctx context.Context, env *resource.Env) (string, error) {
	if _, err := kube.KindOf("apps/v1", p.Kind); err != nil {
		return "", err
	}
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	c, err := p.API.open(limited, env)
	if err != nil {
		return unanswered(ctx, err)
	}
	why, err := p.look(limited, env, c, false)
	if err == nil && why == "" { // it may have been healthy before it was applied, and nodes may have come since
		why, err = p.look(limited, env, c, true)
	}
	if err != nil {
		return unanswered(ctx, err)
	}
	return why, nil
}

// lister reads objects by labels: kube.Client's List or ListCached.
type lister func(ctx context.Context, of kube.Ref, labels string) ([]unstructured.Unstructured, error)

// look reads it, its nodes and its Pods: fresh, or from the API server's cache.
func (p Rollout) look(ctx context.Context, env *resource.Env, c *kube.Client, fresh bool) (string, error) {
	get, list := c.GetCached, lister(c.ListCached)
	if fresh {
		get, list = c.Get, c.List
	}
	u, err := get(ctx, p.ref())
	if kube.IsNotFound(err) {
		return fmt.Sprintf("there is no %s", p.ref()), nil
	}
	if err != nil {
		return "", err
	}
	why := rolledOut(u, 0)
	if why == "" {
		return p.restarted(ctx, env, c, list, u)
	}
	nodes, err := list(ctx, nodeRef(""), "")
	if err != nil {
		return "", err
	}
	// What keeps a Pod helps to understand; without it, the numbers have to do.
	pods, err := podsOf(ctx, list, u)
	if err == nil && p.After.holdBack(nodes, pods) {
		return "", nil
	}
	if err == nil || p.Kind == "DaemonSet" {
		if missing := excused(p.Kind, nodes, pods); missing > 0 && rolledOut(u, missing) == "" {
			return "", nil
		}
	}
	why = fmt.Sprintf("%s: %s", p.ref(), why)
	if trouble, crashed := podTrouble(pods); trouble != "" {
		why += "; " + trouble + p.said(ctx, c, crashed)
	}
	return why, nil
}

// said is what a container said before it crashed, if that is available: its kubelet has the log.
func (p Rollout) said(ctx context.Context, c *kube.Client, of crash) string {
	if of.container == "" {
		return ""
	}
	limited, cancel := context.WithTimeout(ctx, logTime)
	defer cancel()
	lines, err := c.Log(limited, p.Namespace, of.pod, of.container, of.runs, resource.LastLines)
	if said := resource.Telling(lines); err == nil && len(said) > 0 {
		return ": " + strings.Join(said, " | ")
	}
	return ""
}

// logTime is how long a kubelet may take to give a log.
const logTime = 2 * time.Second

// restarted is what is wrong with a DaemonSet of which all Pods are ready: some may have crashed, and only happen to
// run. As long as all have run for a while, nobody has to look at them.
func (p Rollout) restarted(
	ctx context.Context, env *resource.Env, c *kube.Client, list lister, u *unstructured.Unstructured,
) (string, error) {
	ready, _, _ := unstructured.NestedInt64(u.Object, "status", "numberReady")
	available, _, _ := unstructured.NestedInt64(u.Object, "status", "numberAvailable")
	if p.Kind != "DaemonSet" || available >= ready {
		return "", nil
	}
	pods, err := podsOf(ctx, list, u)
	if err != nil {
		return "", err
	}
	trouble, crashed := restartedPod(pods, env.Kernel.Now())
	if trouble == "" {
		return "", nil
	}
	return fmt.Sprintf("%s: %s%s", p.ref(), trouble, p.said(ctx, c, crashed)), nil
}

// excused is how many Pods may be missing for what their nodes are.
func excused(kind string, nodes, pods []unstructured.Unstructured) int64 {
	n := int64(0)
	if kind == "DaemonSet" {
		for _, node := range nodes {
			if ok, _ := nodeReady(&node); !ok {
				n++
			}
		}
		return n
	}
	unreachable := map[string]bool{}
	for _, node := range nodes {
		status, _, _ := condition(&node, "Ready")
		unreachable[node.GetName()] = status == "Unknown"
	}
	for _, pod := range pods {
		if on, _, _ := unstructured.NestedString(pod.Object, "spec", "nodeName"); unreachable[on] &&
			pod.GetDeletionTimestamp() == nil {
			n++
		}
	}
	return min(n, int64(len(pods))-1)
}

// rolledOut says what lacks until what was applied last runs everywhere, as kubectl rollout status does
// (k8s.io/kubectl/pkg/polymorphichelpers/rollout_status.go). So many Pods may be missing.
func rolledOut(u *unstructured.Unstructured, missing int64) string {
	number := func(fields ...string) int64 {
		n, _, _ := unstructured.NestedInt64(u.Object, fields...)
		return n
	}
	if number("status", "observedGeneration") < u.GetGeneration() {
		return "its controller has not seen the last change yet"
	}
	want := int64(1)
	if n, ok, _ := unstructured.NestedInt64(u.Object, "spec", "replicas"); ok {
		want = n
	}
	updated, available := number("status", "updatedReplicas"), number("status", "availableReplicas")
	if u.GetKind() == "DaemonSet" {
		want, updated = number("status", "desiredNumberScheduled"), number("status", "updatedNumberScheduled")
		// Available are those that have been ready for as long as its controller waits between nodes; who joins need
		// not.
		available = max(number("status", "numberAvailable"), number("status", "numberReady"))
	}
	switch {
	case updated < want-missing:
		return fmt.Sprintf("%d of %d Pods are as they were applied last", updated, want)
	case u.GetKind() == "Deployment" && number("status", "replicas") > updated:
		return fmt.Sprintf("%d Pods as they were before are still there", number("status", "replicas")-updated)
	case available < want-missing:
		return fmt.Sprintf("%d of %d Pods are available", available, want)
	}
	return ""
}

// podsOf are the Pods of what is rolled out.
func podsOf(ctx context.Context, list lister, u *unstructured.Unstructured) ([]unstructured.Unstructured, error) {
	m, _, err := unstructured.NestedMap(u.Object, "spec", "selector")
	if err != nil {
		return nil, err
	}
	var s metav1.LabelSelector
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(m, &s); err != nil {
		return nil, err
	}
	selector, err := metav1.LabelSelectorAsSelector(&s)
	if err != nil {
		return nil, err
	}
	return list(ctx, kube.Ref{APIVersion: "v1", Kind: "Pod", Namespace: u.GetNamespace()}, selector.String())
}
