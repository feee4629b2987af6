package container

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// Relisted is that the components of a control plane have read the cluster's state again since etcd went back in time.
// A watch that resumes at a revision which etcd has yet to reach misses all changes until then, and only a restart
// ends it.
type Relisted struct {
	// Since names the event.
	Since string `json:"since"`
	// Pods are the static Pods that watch. The kubelet and kube-proxy restart besides.
	Pods []string `json:"pods"`
}

func (r Relisted) noticed() files.Noticed { return files.Noticed{Event: r.Since} }

// ID is the same on all hosts.
func (r Relisted) ID() resource.ID { return resource.ID{Kind: "relisted", Name: "watches"} }

// Observe reads the last event that the host took notice of.
func (r Relisted) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return r.noticed().Observe(ctx, env)
}

// Diff is the restart.
func (r Relisted) Diff(o resource.Observed) []resource.Change {
	if len(r.noticed().Diff(o)) == 0 {
		return nil
	}
	return []resource.Change{{What: "restart", Why: r.Since, Disturbs: true}}
}

// Apply stops the containers. The kubelet restarts last: that ends the back-off of those that crashed without etcd.
func (r Relisted) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	watchers, err := env.CRI.Pods(ctx, map[string]string{"k8s-app": "kube-proxy"})
	if err != nil {
		return fmt.Errorf("listing Pods: %w", err)
	}
	if err := resource.StopContainers(ctx, env, watchers, resource.StopTime); err != nil {
		return fmt.Errorf("stopping kube-proxy: %w", err)
	}
	for _, name := range r.Pods {
		if err := resource.EndStaticPod(ctx, env, resource.StaticPod{Name: name}); err != nil {
			return err
		}
	}
	if err := env.Systemd.Restart(ctx, systemd.KubeletUnit); err != nil {
		return err
	}
	return r.noticed().Apply(ctx, env, o)
}
