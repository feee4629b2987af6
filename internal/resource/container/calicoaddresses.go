package container

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// CalicoAddresses is that no Pod has an address that Calico gave it between a backup and its restore. Calico records
// addresses in the API, so it has forgotten these, and would give them to other Pods, too.
type CalicoAddresses struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// ID is the same everywhere.
func (CalicoAddresses) ID() resource.ID { return resource.ID{Kind: "calico-addresses", Name: "Pods"} }

// Observe finds such Pods: their names by the IDs of their sandboxes.
func (a CalicoAddresses) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	links, err := env.Kernel.Links()
	if err != nil {
		return resource.Observed{}, fmt.Errorf("listing network interfaces: %w", err)
	}
	pods, err := env.CRI.Pods(ctx, nil)
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for _, p := range pods {
		made := time.Unix(0, p.GetCreatedAt())
		if sandboxRuns(p) && made.After(a.From) && made.Before(a.To) && slices.Contains(links, CalicoLink(p)) {
			o.Values[p.GetId()] = p.GetMetadata().GetNamespace() + "/" + p.GetMetadata().GetName()
		}
	}
	return o, err
}

// Diff names them.
func (CalicoAddresses) Diff(o resource.Observed) []resource.Change {
	if len(o.Values) == 0 {
		return nil
	}
	return []resource.Change{{What: "restart of " + strings.Join(slices.Sorted(maps.Values(o.Values)), ", "),
		Why: "their addresses are newer than the backup, so Calico takes them for free", Disturbs: true}}
}

// Apply stops their sandboxes. The kubelet makes new ones.
func (a CalicoAddresses) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	for id, name := range o.Values {
		err := resource.StopContainers(ctx, env, []*cri.PodSandbox{{Id: id}}, resource.StopTime)
		if err == nil {
			_, err = env.Output(ctx, "crictl", "--timeout", "1m", "stopp", id)
		}
		if err != nil {
			return resource.TransientError{Err: fmt.Errorf("restarting the Pod %s: %w", name, err)}
		}
	}
	return nil
}
