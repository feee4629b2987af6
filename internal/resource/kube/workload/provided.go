package workload

import (
	"context"
	"path"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// Provided checks that the network plugin and the cloud controller manager each serve a node, and that the plugin's
// DaemonSets are rolled out. The readiness of a manifest or chart shows neither: an operator creates its DaemonSet
// later, and a DaemonSet may lack the Pods of all nodes that are NotReady.
type Provided struct {
	API kubeapi.API `json:"api"`
	kubenode.Prerequisites
}

// ID is the same for all clusters.
func (Provided) ID() resource.ID { return resource.ID{Kind: "providers", Name: "cluster"} }

// Escalation only gives advice, because the workloads are the user's.
func (Provided) Escalation(c condition.Condition) resource.Escalation {
	return resource.Escalation{Advice: resource.WorkloadAdvice(c,
		`Correct the manifest or chart that has "provides", or raise its timeout if it is only slow`)}
}

// Check reads the nodes and the DaemonSets.
func (p Provided) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	limited, cancel := context.WithTimeout(ctx, 3*resource.AnswerTime)
	defer cancel()
	why, err := p.check(limited, env)
	if err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}
	return why, nil
}

// check returns the reason why the network plugin or the cloud controller manager serves no node, or why the plugin's
// DaemonSets are not rolled out. It returns the zero Condition if all is well.
func (p Provided) check(ctx context.Context, env *resource.Env) (why condition.Condition, err error) {
	c, err := p.API.Open(ctx, env)
	if err != nil {
		return why, err
	}
	nodes, err := c.Nodes(ctx, kube.Cached)
	if err != nil {
		return why, err
	}

	var daemonSets []kube.Ref
	if p.Plugin { // the user provides the network plugin
		daemonSets, err = pluginDaemonSets(ctx, c)
		if err != nil {
			return why, err
		}
	}

	switch missing := p.MissingOn(nodes); {
	case missing.Plugin:
		const message = "no node has a network plugin"
		pending, _ := readPending(ctx, c, daemonSets) // the DaemonSets and their Pods only add detail
		if len(pending) == 0 || pending[0].live == nil {
			return condition.New(condition.NotReady, "", message), nil
		}

		// Add why the first of the plugin's DaemonSets that is not rolled out lacks Pods.
		ref := pending[0].ref
		live := pending[0].live
		pods, _ := workloadPods(ctx, c, kube.Cached, live)
		rollout := Rollout{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}
		detailed := message + "; " + ref.String() + ": " + rolloutProgress(live, noMissingPods)
		return rollout.withCauses(ctx, c, detailed, live, pods, env.Kernel.Now()), nil
	case missing.CloudController:
		return condition.New(condition.NodeUninitialized, "", "no cloud controller manager has initialized a node"), nil
	}
	ready, err := CheckReady(ctx, env, c, daemonSets)
	return ready.Why, err
}

// pluginDaemonSets returns the DaemonSets that use the host network and mount the directory of CNI configurations.
func pluginDaemonSets(ctx context.Context, c *kube.Client) (found []kube.Ref, err error) {
	configuresCNI := func(v corev1.Volume) bool {
		return v.HostPath != nil && path.Clean(v.HostPath.Path) == "/etc/cni/net.d"
	}
	all := kube.Ref{APIVersion: "apps/v1", Kind: "DaemonSet"}
	err = c.Visit(ctx, all, kube.Query{}, func(d *appsv1.DaemonSet) {
		// Any user can create such a DaemonSet, but admission control then rejects its Pods.
		hasPods := d.Status.CurrentNumberScheduled > 0
		if pod := d.Spec.Template.Spec; hasPods && pod.HostNetwork && slices.ContainsFunc(pod.Volumes, configuresCNI) {
			found = append(found, Rollout{Kind: all.Kind, Namespace: d.Namespace, Name: d.Name}.ref())
		}
	})
	return found, err
}
