package takeover

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// PackagesHeld keeps apt from upgrading the former Kubernetes and runtime packages, which would restart their
// services. They stay installed, because removing them stops the services and deletes CNI plugins.
type PackagesHeld struct {
	// Runtime lists the packages of the container runtime that Kubewright replaces.
	Runtime []string `json:"runtime,omitempty"`
}

// ID is the same on every host.
func (PackagesHeld) ID() resource.ID { return resource.ID{Kind: "packages-held", Name: "kubeadm"} }

// Observe lists the packages that are installed and not held.
func (p PackagesHeld) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	out, err := env.Exec.Run(ctx, resource.Command{Name: "dpkg-query", Args: append([]string{"--show",
		"--showformat=${Package} ${Status}\n",
		"kubelet", "kubeadm", "kubectl", "kubernetes-cni"}, p.Runtime...)})
	if err == nil && out.Code > 1 { // 1 means that some packages are unknown
		err = errors.New(out.Last())
	}
	if err != nil {
		return resource.Observed{}, fmt.Errorf("running dpkg-query: %w", err)
	}

	var names []string
	for line := range strings.Lines(out.Stdout) {
		// The status of a held package starts with "hold" instead of "install".
		if name, found := strings.CutSuffix(strings.TrimSpace(line), " install ok installed"); found {
			names = append(names, name)
		}
	}
	return resource.Observed{State: resource.Present}.WithDetails(names), nil
}

// Diff reports a change for each package.
func (PackagesHeld) Diff(o resource.Observed) []resource.Change {
	return listedChanges(o, "installed", "held")
}

// Apply holds the packages.
func (PackagesHeld) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	args := append([]string{"hold"}, resource.DetailsOf[[]string](before)...)
	if _, err := env.Output(ctx, "apt-mark", args...); err != nil {
		return resource.TransientError{Err: err} // usually, another program holds the lock of dpkg
	}
	return nil
}
