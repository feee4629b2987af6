package kubenode

import (
	"context"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Registered ensures that a host whose kubelet has joined has a Node object. A kubelet registers its node only at
// startup: after "kubectl delete node" it runs without one until it is restarted. Apply restarts it.
type Registered struct {
	// Node is the name of the node.
	Node string `json:"node"`
	// API is accessed with the kubelet's credentials. On a control plane node it lists only the local API server,
	// because the kubelet uses no other and may have to start it first.
	API kubeapi.API `json:"api"`
}

// selfRegisterTime is how long a kubelet that has just started may take to register its node before it is restarted.
const selfRegisterTime = 5 * time.Second

// ID is named after the node.
func (n Registered) ID() resource.ID { return resource.ID{Kind: "node-registered", Name: n.Node} }

// Observe queries the API. The value "registered" is "no" only if an API server confirms that the node is missing. The
// state is always Present, because plans show no reason for the creation of an absent resource.
func (n Registered) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	live, answered, err := ReadOwn(ctx, env, n.API, n.Node, kube.Cached)
	if err != nil {
		return resource.Observed{}, err
	}
	return resource.Observed{State: resource.Present,
		Values: map[string]string{"registered": resource.YesNo(live != nil || !answered)}}, nil
}

// Diff reports the kubelet restart and its effect on Pods.
func (n Registered) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("registered") == "no", resource.Change{
		What: "registered", Old: "no", New: "yes", Disturbs: true,
		Why: "the kubelet is restarted: this host's Node object was deleted, and a kubelet registers its node only " +
			"at startup. The node gets a different Pod CIDR, so its Pods are re-created",
	})
}

// Apply first gives the kubelet a short time to register the node by itself. If the node is still missing, Apply
// restarts the kubelet and waits again.
func (n Registered) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	whyMissing, err := n.wait(ctx, env, selfRegisterTime)
	if err != nil || whyMissing == "" {
		return err
	}
	if err := env.Systemd.Restart(ctx, systemd.KubeletUnit); err != nil {
		return fmt.Errorf("restarting the kubelet to register its node: %w", err)
	}

	whyMissing, err = n.wait(ctx, env, RegisterTime)
	if err != nil || whyMissing == "" {
		return err
	}
	return fmt.Errorf("%s within %s of the kubelet's restart; see \"journalctl -u kubelet\" on the host",
		whyMissing, RegisterTime)
}

// wait polls until the Node exists. After the limit, it returns the reason why it is still waiting.
func (n Registered) wait(ctx context.Context, env *resource.Env, limit time.Duration) (why string, err error) {
	return systemd.PollKubelet(ctx, env, RegisterPause, limit, func(ctx context.Context) (string, error) {
		live, answered, err := ReadOwn(ctx, env, n.API, n.Node, kube.Cached)
		switch {
		case err != nil || live != nil:
			return "", err
		case !answered:
			return "no API server is reachable to confirm that node " + n.Node + " is registered", nil
		}
		return "the kubelet has not registered node " + n.Node, nil
	})
}
