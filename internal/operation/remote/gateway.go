package remote

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Gateway is a connection to a control plane node whose API server is ready.
type Gateway struct {
	cluster *cluster.Cluster
	host    v1alpha1.Host
	facts   facts.Host
	client  *agent.Client
}

// OpenGateway connects to all control plane nodes at once and keeps the first usable one, so that a host that is down
// causes no delay. The caller must close it.
func OpenGateway(ctx context.Context, c *cluster.Cluster, connect fleet.Connect) (*Gateway, error) {
	race, cancel := context.WithCancel(ctx)
	defer cancel()

	hosts := c.With(v1alpha1.ControlPlane)
	reasons := make([]string, len(hosts))
	var first atomic.Pointer[Gateway]
	var attempts sync.WaitGroup
	for i, h := range hosts {
		attempts.Go(func() {
			g := &Gateway{cluster: c, host: h}
			switch err := g.open(race, connect); {
			case err != nil:
				reasons[i] = h.Name + ": " + describe(h, err)
			case first.CompareAndSwap(nil, g):
				cancel()
			default: // another host was faster
				g.Close()
			}
		})
	}

	attempts.Wait()
	if g := first.Load(); g != nil {
		return g, nil
	}
	return nil, cmp.Or[error](ctx.Err(), &kube.UnreachableError{Reasons: reasons})
}

// open connects to the host, and checks that it belongs to the cluster and that its API server is ready. After an
// error, no connection stays open.
func (g *Gateway) open(ctx context.Context, connect fleet.Connect) (err error) {
	if g.client, err = dial(ctx, connect, g.host); err != nil {
		return err
	}

	defer func() {
		if err != nil {
			g.Close()
		}
	}()

	var noSkippedNodes []string
	if g.facts, err = g.client.Hello(ctx, noSkippedNodes); err != nil {
		return err
	}
	if err := g.facts.Identity.CheckCluster(g.cluster.Name); err != nil {
		return err
	}
	if !g.facts.Kubernetes.API {
		return errors.New("the API server is not ready (/readyz)")
	}
	return nil
}

// apiServers returns the addresses of the API servers, the host's own first.
func (g *Gateway) apiServers() []string {
	c := inventory.WithInternalAddresses(g.cluster, map[string]facts.Host{g.host.Name: g.facts})
	return c.APIServers(g.host.Name)
}

// Issue requests a user certificate from the API.
func (g *Gateway) Issue(ctx context.Context, request []byte, ttl time.Duration) (operation.Issued, error) {
	api := kubeapi.API{Servers: g.apiServers()}
	certificate, err := g.client.Certify(ctx, kubeapi.UserCertificate{API: api, Request: request, TTL: ttl})
	ca := g.facts.Kubernetes.CAs[pki.Kubernetes].Certificate
	return operation.Issued{Certificate: certificate, CA: []byte(ca), Host: g.host}, err
}

// Forward forwards a local port to the host's API server; see agent.Client.Forward.
func (g *Gateway) Forward(ctx context.Context, use func(local string) error) error {
	return g.client.Forward(ctx, g.apiServers()[0], use)
}

// Alive reports whether the host is still connected.
func (g *Gateway) Alive() bool { return g.client.Alive() }

// Close disconnects from the host.
func (g *Gateway) Close() { g.client.Close() }
