// Package kubeapi connects resources to the Kubernetes API. It also contains the resources for arbitrary objects,
// bootstrap tokens and user certificates, and reports about the cluster as a whole.
package kubeapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// API describes how resources on a control plane node connect to the Kubernetes API.
type API struct {
	// Kubeconfig is a path on the host. The default is /etc/kubernetes/admin.conf.
	Kubeconfig string `json:"kubeconfig,omitempty"`
	// Servers lists all API servers ("10.0.0.11:6443"), the host's own first. The first ready server is used.
	Servers []string `json:"servers"`
	// New is set while the cluster is being created. If no API server responds, objects then count as absent.
	New bool `json:"new,omitempty"`
}

// KubeconfigPath returns Kubeconfig or its default.
func (a API) KubeconfigPath() string { return cmp.Or(a.Kubeconfig, "/etc/kubernetes/admin.conf") }

// Open connects to a ready API server. Use NotCreatedYet to check its error.
func (a API) Open(ctx context.Context, env *resource.Env) (*kube.Client, error) {
	b, err := resource.ReadFile(env, a.KubeconfigPath())
	if err != nil {
		return nil, fmt.Errorf("cannot read the kubeconfig for the Kubernetes API: %w", err)
	}
	c, err := env.Kube.Open(ctx, b, a.Servers)
	if err != nil {
		return nil, MarkTransient(err)
	}
	return c, nil
}

// NotCreatedYet reports whether err means that the cluster has not been created yet and therefore has no objects. It is
// always false once the API has been ready.
func (a API) NotCreatedYet(err error) bool {
	if !a.New || err == nil {
		return false
	}
	u, unreachable := errors.AsType[*kube.UnreachableError](err)
	return errors.Is(err, fs.ErrNotExist) || (unreachable && !u.Before)
}

// MarkTransient wraps err in a TransientError if it may resolve by itself.
func MarkTransient(err error) error {
	if err != nil && kube.IsTransient(err) {
		return resource.TransientError{Err: err}
	}
	return err
}

// RetryProbe turns a failed API request into a probe result that is retried. Any such failure may be transient, because
// an API server or credentials may still become available.
func RetryProbe(ctx context.Context, err error) (condition.Condition, error) {
	if ctx.Err() != nil {
		return condition.Condition{}, ctx.Err()
	}
	return condition.New(condition.NotChecked, "", err.Error()), nil
}

// MaxNames is the number of objects that a message names before it counts the rest.
const MaxNames = 5

// Values for the dryRun argument of kube.Client.Apply.
const (
	asDryRun  = true
	notDryRun = false
)
