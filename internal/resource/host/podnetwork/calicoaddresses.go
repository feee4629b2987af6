package podnetwork

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

// CalicoAddresses restarts the Pods that Calico assigned an address to between a backup and its restore. Calico records
// allocations in the API, so the restore loses these, and Calico would assign the same addresses to other Pods.
type CalicoAddresses struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// ID returns the same ID on every host.
func (CalicoAddresses) ID() resource.ID { return resource.ID{Kind: "calico-addresses", Name: "Pods"} }

// Observe returns the names of the running Pods that Calico connected between From and To, keyed by sandbox ID.
func (a CalicoAddresses) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	links, err := env.Kernel.Links()
	if err != nil {
		return resource.Observed{}, fmt.Errorf("listing network interfaces: %w", err)
	}

	pods, err := env.CRI.Pods(ctx, anyLabels)
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for _, p := range pods {
		created := time.Unix(0, p.GetCreatedAt())
		if sandboxRuns(p) && created.After(a.From) && created.Before(a.To) && slices.Contains(links, CalicoLink(p)) {
			o.Values[p.GetId()] = p.GetMetadata().GetNamespace() + "/" + p.GetMetadata().GetName()
		}
	}
	return o, err
}

// Diff lists the Pods to restart.
func (CalicoAddresses) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(len(o.Values) > 0,
		resource.Change{What: "restart of " + strings.Join(slices.Sorted(maps.Values(o.Values)), ", "),
			Why: "their addresses were assigned after the backup, so Calico considers them free", Disturbs: true})
}

// Apply stops the affected sandboxes. The kubelet creates new ones.
func (a CalicoAddresses) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	for id, name := range o.Values {
		if err := container.StopSandbox(ctx, env, id); err != nil {
			return resource.TransientError{Err: fmt.Errorf("restarting Pod %s: %w", name, err)}
		}
	}
	return nil
}
