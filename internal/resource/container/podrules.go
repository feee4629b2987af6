package container

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// PodRules is that a Pod which runs has its rules of nftables. After "nft flush ruleset", with which /etc/nftables.conf
// begins, kube-proxy and flannel run on without them. So its containers are stopped, and the kubelet restarts them.
type PodRules struct {
	// App is the value of its Label, with which the names of its tables begin.
	Label string `json:"label"`
	App   string `json:"app"`
	// Chain is what it has instead as long as it runs with iptables.
	Chain string `json:"chain"`
}

// rulesTime is how long after its start a container may take to write them.
const rulesTime = 30 * time.Second

// ID is the label.
func (r PodRules) ID() resource.ID { return resource.ID{Kind: "pod-rules", Name: r.App} }

// without are the Pods that are known to run without rules. A broken nft or runtime must not hold up its own repair.
func (r PodRules) without(ctx context.Context, env *resource.Env) []*cri.PodSandbox {
	for _, q := range [][2]string{{"tables", r.App}, {"chains", r.Chain}} {
		if list, err := env.Output(ctx, "nft", "list", q[0]); err != nil || strings.Contains(list, " "+q[1]) {
			return nil
		}
	}
	pods, _ := env.CRI.Pods(ctx, map[string]string{r.Label: r.App})
	return slices.DeleteFunc(pods, func(p *cri.PodSandbox) bool {
		containers, _ := env.CRI.Containers(ctx, p.GetId())
		return !slices.ContainsFunc(containers, func(c *cri.Container) bool {
			return c.GetState() == cri.ContainerState_CONTAINER_RUNNING &&
				env.Kernel.Now().Sub(time.Unix(0, c.GetCreatedAt())) > rulesTime
		})
	})
}

// Observe finds them absent if there is such a Pod.
func (r PodRules) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	if len(r.without(ctx, env)) > 0 {
		return resource.Observed{State: resource.Absent}, nil
	}
	return resource.Observed{State: resource.Present}, nil
}

// Diff is the restart. It goes by the rule of the group, in case Pods are only slow to start.
func (r PodRules) Diff(o resource.Observed) []resource.Change {
	if o.State != resource.Absent {
		return nil
	}
	return []resource.Change{{What: "restart of " + r.App, Why: "its rules of nftables are gone", Disturbs: true}}
}

// Apply stops its containers.
func (r PodRules) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := resource.StopContainers(ctx, env, r.without(ctx, env), resource.StopTime); err != nil {
		return resource.TransientError{Err: fmt.Errorf("stopping %s, so that it writes its rules again: %w", r.App, err)}
	}
	return nil
}
