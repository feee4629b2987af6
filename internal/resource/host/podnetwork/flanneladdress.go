package podnetwork

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"

	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// FlannelAddress ensures that flannel uses the second address of a dual-stack node. A flag can name only the first
// address. Without an annotation on the Node, flannel picks any address of the other IP family on the same interface,
// which may be a virtual IP or unreachable for other nodes.
type FlannelAddress struct {
	// Node is the name of the node.
	Node string `json:"node"`
	// API is accessed with the kubelet's credentials.
	API     kubeapi.API `json:"api"`
	Address netip.Addr  `json:"address"`
	// Joining is set if the kubelet has no credentials yet. Apply then waits for the node to register.
	Joining bool `json:"joining,omitempty"`
}

// flannelPrefix starts the names of flannel's annotations (pkg/subnet/kube/annotations.go).
const flannelPrefix = "flannel.alpha.coreos.com/"

// ID is named after the node.
func (f FlannelAddress) ID() resource.ID { return resource.ID{Kind: "flannel-address", Name: f.Node} }

// annotationKeys returns the name of the annotation that flanneld reads at startup, and the name of the annotation in
// which it announces its address.
func (f FlannelAddress) annotationKeys() (configured, announced string) {
	name := "public-ip"
	if f.Address.Is6() {
		name = "public-ipv6"
	}
	return flannelPrefix + "node-" + name, flannelPrefix + name
}

// flannelAddresses is the observation of a FlannelAddress. An address is invalid if its annotation is missing.
type flannelAddresses struct {
	Configured netip.Addr `json:"configured,omitzero"`
	Announced  netip.Addr `json:"announced,omitzero"`
}

// Observe reads flannel's configured and announced addresses from the Node's annotations. A Node that does not exist
// yet is Absent. If the API is unreachable, Observe records nothing, unless the node is joining: then it is Absent too.
func (f FlannelAddress) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	live, answered, err := kubenode.ReadOwn(ctx, env, f.API, f.Node, kube.Cached)
	switch {
	case !answered && !f.Joining: // no API server was reached
		return resource.Observed{State: resource.Present}, err
	case live == nil:
		return resource.Observed{State: resource.Absent}.WithDetails(flannelAddresses{}), err
	}

	configuredKey, announcedKey := f.annotationKeys()
	var addresses flannelAddresses
	addresses.Configured, _ = netip.ParseAddr(live.Annotations[configuredKey])
	// For a node behind NAT, users override the announced address, so a different address there is no fault.
	if live.Annotations[announcedKey+"-overwrite"] == "" {
		addresses.Announced, _ = netip.ParseAddr(live.Annotations[announcedKey])
	}
	return resource.Observed{State: resource.Present}.WithDetails(addresses), nil
}

// needsRestart reports whether flanneld has announced a different address.
func (f FlannelAddress) needsRestart(d *flannelAddresses) bool {
	return d.Announced.IsValid() && d.Announced != f.Address
}

// Diff reports the annotation, and the restart of flannel if it uses a different address.
func (f FlannelAddress) Diff(o resource.Observed) []resource.Change {
	addresses := resource.DetailsOf[*flannelAddresses](o)
	if addresses == nil {
		return nil
	}

	var changes []resource.Change
	if addresses.Configured != f.Address {
		annotation, _ := f.annotationKeys()
		changes = append(changes, resource.Change{What: "annotation " + annotation, New: f.Address.String()})
	}
	if f.needsRestart(addresses) {
		changes = append(changes, resource.Change{What: "address that flannel announces",
			Old: addresses.Announced.String(), New: f.Address.String(), Why: "flannel is restarted", Disturbs: true})
	}
	return changes
}

// Apply waits for the Node and annotates it. If flanneld uses a different address, Apply restarts it once, and waits
// until it has announced the right one.
func (f FlannelAddress) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	restarted := false
	why, err := resource.Poll(ctx, env, kubenode.RegisterPause, kubenode.RegisterTime,
		func(ctx context.Context) (string, error) {
			o, err := f.Observe(ctx, env)
			switch d := resource.DetailsOf[*flannelAddresses](o); {
			case err != nil:
				return "", err
			case d == nil || o.State == resource.Absent:
				return "the node is not registered, or no API server responds", nil
			case d.Configured != f.Address:
				return "annotating the node", f.annotate(ctx, env)
			case !f.needsRestart(d):
				return "", nil
			case !restarted:
				restarted = true
				return "restarting flannel", restartFlannel(ctx, env)
			}
			return "flannel still announces a different address", nil
		})
	if err == nil && why != "" {
		err = fmt.Errorf("timed out after %s setting flannel's address on node %s to %s: %s; see \"journalctl -u "+
			"kubelet\" and \"kubectl -n %s logs\"", kubenode.RegisterTime, f.Node, f.Address, why, flannelNamespace)
	}
	return err
}

// annotate sets the annotation of the Node from which flanneld reads its address at startup.
func (f FlannelAddress) annotate(ctx context.Context, env *resource.Env) error {
	c, err := kubenode.AsKubelet(ctx, env, f.API, f.Node)
	if err != nil {
		return err
	}

	annotation, _ := f.annotationKeys()
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"annotations": map[string]any{annotation: f.Address}}})
	if err != nil {
		return err
	}
	if _, err := c.Patch(ctx, kube.NodeRef(f.Node), types.MergePatchType, patch); err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("annotating node %s: %w", f.Node, err))
	}
	return nil
}
