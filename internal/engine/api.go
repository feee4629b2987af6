package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// WithAPI calls the given function for the first control plane whose API server is ready. If the connection to that
// host is lost, it tries the next control plane.
func (s *Session) WithAPI(ctx context.Context, do func(client *agent.Client, from v1alpha1.Host,
	api kubeapi.API) error) error {
	hosts, missing := s.Facts()
	c := inventory.WithInternalAddresses(s.o.Cluster, hosts)
	var errs []error
	for _, h := range ReadyControlPlanes(c, hosts) {
		client, err := s.fleet.Connected(ctx, h.Name)
		if err == nil {
			err = do(client, h, kubeapi.API{Servers: c.APIServers(h.Name)})
		}
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", h.Name, err))
		if !agent.IsLost(err) {
			break // another host would get the same answer
		}
	}

	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	return &kube.UnreachableError{Reasons: NotReadyReasons(c, hosts, missing)}
}

// Nodes returns the Node objects, sorted by name. It takes no locks.
func (s *Session) Nodes(ctx context.Context) (nodes []kubenode.NodeFound, err error) {
	err = s.WithAPI(ctx, func(client *agent.Client, _ v1alpha1.Host, api kubeapi.API) error {
		return client.Query(ctx, kubenode.NodesReport{API: api}, &nodes)
	})
	return nodes, err
}

// QueryPodTargets queries the API for Pods to use as probe targets, and for NetworkPolicies.
func (s *Session) QueryPodTargets(ctx context.Context) (targets kubeapi.PodTargets, err error) {
	err = s.WithAPI(ctx, func(client *agent.Client, _ v1alpha1.Host, api kubeapi.API) error {
		return client.Query(ctx, kubeapi.PodTargetsReport{API: api}, &targets)
	})
	return targets, err
}

// ReadyControlPlanes returns the control planes whose API servers are ready.
func ReadyControlPlanes(c *cluster.Cluster, hosts map[string]facts.Host) []v1alpha1.Host {
	return lists.Filter(c.With(v1alpha1.ControlPlane), func(h v1alpha1.Host) bool {
		return hosts[h.Name].Kubernetes.API
	})
}

// NotReadyReasons returns, for each control plane, the reason why its API server is not ready, as far as it is known.
func NotReadyReasons(c *cluster.Cluster, hosts map[string]facts.Host, missing facts.UnreachableHosts) []string {
	var reasons []string
	for _, h := range c.With(v1alpha1.ControlPlane) {
		why := "the API server is not ready (/readyz)"
		if _, answered := hosts[h.Name]; !answered {
			why = "the host is unreachable: " + missing[h.Name].Cause()
		} else if hosts[h.Name].Kubernetes.Manifests["kube-apiserver.yaml"] == "" {
			why = "no API server is installed"
		}
		reasons = append(reasons, h.Name+": "+why)
	}
	return reasons
}
