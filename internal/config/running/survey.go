// Package running reads a running kubeadm cluster, converts it to a cluster file, and lists the obstacles to adopting
// it. It changes nothing.
package running

import (
	"context"
	"errors"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Querier requests a report from a host. *fleet.Fleet implements it.
type Querier interface {
	Query(ctx context.Context, host string, r resource.Report, result any) error
}

// Check surveys the hosts of a cluster file, and returns the obstacles to adopting them as blocking findings.
func Check(ctx context.Context, q Querier, c *cluster.Cluster, hosts map[string]facts.Host,
	b *bundle.Bundle) ([]plan.Finding, error) {
	return nil, errors.ErrUnsupported
}
