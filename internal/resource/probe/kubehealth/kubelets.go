package kubehealth

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// KubeletsReport sends a request through an API server to some kubelets, as "kubectl logs" does. Its result maps each
// node whose kubelet was not reached to the error.
type KubeletsReport struct {
	API kubeapi.API `json:"api"`
	// Nodes are all queried at once, so a large cluster needs a sample.
	Nodes []string `json:"nodes"`
}

// ID is the same on every host.
func (KubeletsReport) ID() resource.ID { return resource.ID{Kind: "kubelets", Name: "cluster"} }

// Look pings the kubelets through the API server, and returns the reason for each node that was not reached. It returns
// an error only if the API server itself fails.
func (r KubeletsReport) Look(ctx context.Context, env *resource.Env) (map[string]string, error) {
	return query(ctx, env, r.API, reportTime, func(ctx context.Context, c *kube.Client) (map[string]string, error) {
		ctx, cancel := context.WithTimeout(ctx, kube.KubeletTime)
		defer cancel()

		failures := make([]string, len(r.Nodes))
		var requests errgroup.Group
		for i, node := range r.Nodes {
			requests.Go(func() (err error) {
				// The first request can fail on a connection from before the node's last reboot.
				failures[i], err = c.PingKubelet(ctx, node)
				if failures[i] != "" {
					failures[i], err = c.PingKubelet(ctx, node)
				}
				return err
			})
		}

		err := requests.Wait()
		unreached := map[string]string{}
		for i, why := range failures {
			if why != "" {
				unreached[r.Nodes[i]] = why
			}
		}
		return unreached, err
	})
}
