package ownpods

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// renewalTime is how long a restarted kubelet may take to write new tokens. Another step may have to create the
// ServiceAccount first.
const renewalTime = 90 * time.Second

// Tokens replaces the ServiceAccount tokens of Pods if the API rejects them, as it does after their ServiceAccount was
// re-created. The kubelet would keep such a token for up to an hour, and a Pod stops following the API as soon as its
// current watch ends.
type Tokens struct {
	Workloads []Workload  `json:"workloads"`
	Node      string      `json:"node"`
	API       kubeapi.API `json:"api"`
}

// ID is the same on every host.
func (Tokens) ID() resource.ID { return resource.ID{Kind: "accepted-tokens", Name: "add-ons"} }

// rejected returns those of the Pods whose token the API rejects.
func (t Tokens) rejected(ctx context.Context, env *resource.Env, pods []pod) (faults []faultyPod, err error) {
	tokens := map[string]pod{}
	for _, p := range pods {
		if token := tokenOf(env, p); token != "" {
			tokens[token] = p
		}
	}
	if len(tokens) == 0 {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	c, err := kubenode.AsKubelet(ctx, env, t.API, t.Node)
	if err != nil {
		return nil, err
	}
	rejectedTokens, err := c.RejectedTokens(ctx, slices.Collect(maps.Keys(tokens)))
	if err != nil {
		return nil, err
	}

	for _, token := range rejectedTokens {
		// The token of a deleted Pod is rejected too, and so are all tokens while the API server cannot read from etcd.
		p := tokens[token]
		live, err := c.Read[corev1.Pod](ctx,
			kube.Ref{APIVersion: "v1", Kind: "Pod", Namespace: p.GetNamespace(), Name: p.GetName()})
		if err == nil && string(live.UID) == p.GetUid() && live.DeletionTimestamp == nil {
			faults = append(faults, p.withFault(condition.TokenRejected,
				"cannot use the API, which rejects its ServiceAccount token"))
		}
	}
	slices.SortFunc(faults, func(a, b faultyPod) int { return strings.Compare(a.fault.Subject, b.fault.Subject) })
	return faults, nil
}

// tokenOf returns the token that the kubelet has mounted into a Pod, or "" if there is none.
func tokenOf(env *resource.Env, p pod) string {
	root, _ := resource.KubeletRoot(env) // returns the default on error
	volumes := path.Join(root, "pods", p.GetUid(), "volumes/kubernetes.io~projected")
	names, _ := env.Files.List(volumes)
	for _, name := range names {
		if strings.HasPrefix(name, "kube-api-access-") {
			token, _ := resource.ReadFile(env, path.Join(volumes, name, "token"))
			return string(token)
		}
	}
	return ""
}

// current ignores errors, so that a broken runtime or API does not block its own repair.
func (t Tokens) current(ctx context.Context, env *resource.Env) []faultyPod {
	pods, _ := runningPods(ctx, env, t.Workloads)
	faults, _ := t.rejected(ctx, env, pods)
	return faults
}

// Observe lists the faults in the details.
func (t Tokens) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return observationOf(t.current(ctx, env)), nil
}

// Diff reports a restart for each Pod.
func (Tokens) Diff(o resource.Observed) []resource.Change {
	changes := changesFor(o)
	for i := range changes {
		changes[i].Why += "; the kubelet restarts too, to fetch a new one"
	}
	return changes
}

// Apply restarts the kubelet, which caches tokens in memory. Once the API accepts the new tokens, it restarts the Pods'
// containers, which would otherwise back off for another minute.
func (t Tokens) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	pods := lists.Map(t.current(ctx, env), func(f faultyPod) pod { return f.pod })
	if len(pods) == 0 {
		return nil
	}
	if err := env.Systemd.Restart(ctx, systemd.KubeletUnit); err != nil {
		return err
	}

	why, err := systemd.PollKubelet(ctx, env, time.Second, renewalTime, func(ctx context.Context) (string, error) {
		faults, err := t.rejected(ctx, env, pods)
		switch {
		case err != nil:
			return err.Error(), nil
		case len(faults) > 0:
			return faults[0].fault.Message, nil
		}
		return "", nil
	})
	if err != nil {
		return err
	}
	if why != "" {
		return errors.New(why + `, even after a restart of the kubelet. "kubectl describe pod" shows why`)
	}

	for _, p := range pods {
		if err := restart(ctx, env, p); err != nil {
			return err
		}
	}
	return nil
}
