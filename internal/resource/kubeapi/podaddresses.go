package kubeapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// PodAddresses is that the Pods of a machine, and the bridge that connects them, have addresses of the Pod CIDR that
// the node has. A node that was registered again has another one, and no other node has a route to what has addresses
// of the old: it may be another node's by now, so it is not given back.
type PodAddresses struct {
	// Node is its name.
	Node string `json:"node"`
	// API is how the machine reaches it, as its kubelet.
	API API `json:"api"`
	// Network is the name of the CNI configuration, below which the plugin host-local remembers addresses.
	Network string `json:"network"`
	// Bridge is the network interface: "cni0".
	Bridge string `json:"bridge"`
	// Policy says that Calico connects Pods, not the bridge, since it enforces NetworkPolicies only then. Those that
	// are connected the other way are replaced, too.
	Policy bool `json:"policy,omitempty"`
}

// localAddresses is where the plugin host-local has a file for each address in use, with the ID of the Pod's sandbox.
const localAddresses = "/var/lib/cni/networks"

// ID names the node.
func (p PodAddresses) ID() resource.ID { return resource.ID{Kind: "pod-addresses", Name: p.Node} }

// strays are what has addresses that are not of the node's Pod CIDRs.
type strays struct {
	ranges    []netip.Prefix
	addresses []netip.Prefix // of the bridge
	strayPods
}

// strayPods are the Pods among them.
type strayPods struct {
	// made have a controller, which makes others in their place.
	made []*unstructured.Unstructured
	// alone are names of those that nothing makes again.
	alone []string
	// leases are the files of host-local of those that are connected the other way, with the IDs of their sandboxes.
	leases map[string]string
}

// look finds them. Nothing is one where the node has no Pod CIDRs yet, or the API has no node or does not answer.
func (p PodAddresses) look(ctx context.Context, env *resource.Env, read reading) (strays, error) {
	live, _, err := p.API.ownNode(ctx, env, p.Node, read)
	if err != nil || live == nil {
		return strays{}, err
	}
	var found strays
	for _, text := range podRanges(live) {
		r, err := netip.ParsePrefix(text)
		if err != nil {
			return strays{}, fmt.Errorf("the Pod CIDR of the node %s: %w", p.Node, err)
		}
		found.ranges = append(found.ranges, r)
	}
	if len(found.ranges) == 0 {
		return strays{}, nil
	}
	if found.strayPods, err = p.pods(ctx, env, found.ranges); err != nil || len(found.alone) > 0 {
		return found, err // the bridge is the gateway of those that stay
	}
	addresses, err := env.Kernel.Addresses(p.Bridge)
	if err != nil {
		return strays{}, fmt.Errorf("listing the addresses of %s: %w", p.Bridge, err)
	}
	found.addresses = slices.DeleteFunc(addresses, func(a netip.Prefix) bool { return within(found.ranges, a.Addr()) })
	return found, nil
}

func within(ranges []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(ranges, func(r netip.Prefix) bool { return r.Contains(a) })
}

// pods are those that run with an address that is not within the Pod CIDRs, or are connected the other way.
func (p PodAddresses) pods(ctx context.Context, env *resource.Env, ranges []netip.Prefix) (strayPods, error) {
	running, leases, err := p.sandboxes(ctx, env, ranges)
	if err != nil || len(running) == 0 {
		return strayPods{}, err // as nearly always: the API need not be asked for Pods
	}
	c, err := p.API.asKubelet(ctx, env, p.Node)
	if err != nil {
		return strayPods{}, err
	}
	pods, err := c.ListOn(ctx, p.Node)
	if err != nil {
		return strayPods{}, passing(fmt.Errorf("listing the Pods on %s: %w", p.Node, err))
	}
	found := sortStrays(running, pods)
	found.leases = leases
	return found, nil
}

// sortStrays tells Pods that have a controller from those that nothing makes again. Of those that the API does not have
// any more, the kubelet knows: it ends them. It shows static Pods there under other UIDs.
func sortStrays(running []*cri.PodSandbox, pods []unstructured.Unstructured) strayPods {
	var found strayPods
	for _, s := range running {
		i := slices.IndexFunc(pods, func(pod unstructured.Unstructured) bool {
			return string(pod.GetUID()) == s.GetLabels()["io.kubernetes.pod.uid"]
		})
		switch {
		case i >= 0 && metav1.GetControllerOfNoCopy(&pods[i]) != nil:
			found.made = append(found.made, &pods[i])
		case i >= 0, s.GetAnnotations()["kubernetes.io/config.source"] == "file":
			found.alone = append(found.alone, s.GetMetadata().GetNamespace()+"/"+s.GetMetadata().GetName())
		}
	}
	slices.SortFunc(found.made, func(a, b *unstructured.Unstructured) int {
		return strings.Compare(podID(a), podID(b))
	})
	slices.Sort(found.alone)
	return found
}

// Observe finds the node's Pod CIDRs ("ranges"), and what is of others: addresses of the bridge ("bridge"), Pods that
// have a controller ("pods"). Others are only warned of: who made them has to make them again.
func (p PodAddresses) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	found, err := p.look(ctx, env, (*kube.Client).GetCached)
	if err != nil {
		return resource.Observed{}, err
	}
	var ranges, addresses, pods []string
	for _, r := range found.ranges {
		ranges = append(ranges, r.String())
	}
	for _, a := range found.addresses {
		addresses = append(addresses, a.Masked().String())
	}
	for _, pod := range found.made {
		pods = append(pods, podID(pod))
	}
	o := resource.Observed{State: resource.Present, Values: map[string]string{
		"ranges": strings.Join(ranges, ", "),
		"bridge": strings.Join(addresses, ", "),
		"pods":   strings.Join(pods, ", "),
	}}
	switch {
	case len(found.leases) > 0 && p.Policy:
		o.Values["why"] = "NetworkPolicies do not apply to Pods that are older than network.policy"
	case len(found.leases) > 0:
		o.Values["why"] = "Calico connected them, which the cluster no longer has"
	}
	if len(found.alone) > 0 {
		o.Warning = someOf(found.alone) + ": " + cmp.Or(o.Value("why"),
			"other nodes do not reach what has an address of the node's earlier Pod CIDR; it has "+o.Value("ranges")+" now")
		o.Remedy = "No controller makes these Pods again: delete and create them yourself"
	}
	return o, nil
}

// Diff says that the bridge changes, and which Pods are re-created.
func (p PodAddresses) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	if was := o.Value("bridge"); was != "" {
		changes = append(changes, resource.Change{
			What: "Pod CIDR of " + p.Bridge, Old: was, New: o.Value("ranges"),
			Why: "the node was registered again, and got another",
		})
	}
	if pods := o.Value("pods"); pods != "" {
		changes = append(changes, resource.Change{
			What: "Pods", Old: pods, New: "re-created", Disturbs: true,
			Why: cmp.Or(o.Value("why"), "their addresses are not of the node's Pod CIDR, "+o.Value("ranges")+
				", so other nodes do not reach them"),
		})
	}
	return changes
}

// Apply evicts the Pods, waits until they have ended, and takes the old addresses from the bridge, which gets its
// new one with the next Pod.
func (p PodAddresses) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	found, err := p.look(ctx, env, (*kube.Client).Get)
	if err != nil {
		return err
	}
	if len(found.made) > 0 {
		if err := errors.Join(p.empty(ctx, env, found.ranges), p.release(ctx, env, found.leases)); err != nil {
			return err
		}
		if found, err = p.look(ctx, env, (*kube.Client).Get); err != nil { // a new Pod may have changed the bridge
			return err
		}
	}
	for _, a := range found.addresses {
		if err := env.Kernel.RemoveAddress(p.Bridge, a); err != nil {
			return fmt.Errorf("taking the address %s from %s: %w", a, p.Bridge, err)
		}
	}
	return nil
}

// empty evicts Pods until none is left that has a controller.
func (p PodAddresses) empty(ctx context.Context, env *resource.Env, ranges []netip.Prefix) error {
	var remedies []string
	why, err := resource.Patiently(ctx, env, evictAgain, DrainTime, func(ctx context.Context) (why string, err error) {
		why, remedies, err = p.ask(ctx, env, ranges)
		if _, passes := errors.AsType[resource.TransientError](err); passes { // API servers come and go
			return err.Error(), nil
		}
		return why, err
	})
	if err == nil && why != "" {
		err = fmt.Errorf("after %s there are still Pods that have to be replaced: %s. %s",
			DrainTime, why, strings.Join(append(remedies, "Run it again to go on"), ". "))
	}
	return err
}

// ask asks Pods to leave that were not asked yet or were refused, and says what is left, and what helps.
func (p PodAddresses) ask(ctx context.Context, env *resource.Env, ranges []netip.Prefix) (
	left string, remedies []string, err error,
) {
	found, err := p.pods(ctx, env, ranges)
	if err != nil || len(found.made) == 0 {
		return "", nil, err
	}
	c, err := p.API.asKubelet(ctx, env, p.Node)
	if err != nil {
		return "", nil, err
	}
	var whys []string
	for _, pod := range found.made {
		var why, remedy string
		if pod.GetDeletionTimestamp() != nil {
			why, remedy = ending(pod, "", env.Kernel.Now())
		} else {
			why, remedy = refusal(evictStray(ctx, c, pod), nil)
		}
		whys = append(whys, podID(pod)+" "+why)
		if remedy != "" && !slices.Contains(remedies, remedy) {
			remedies = append(remedies, remedy)
		}
	}
	return someOf(whys), remedies, nil
}

// evictStray evicts a Pod as its PodDisruptionBudget allows, which a kubelet may do on its own node (NodeRestriction of
// Kubernetes). One that is not ready never will be with its address, and is deleted whatever the budget says: that may
// wait for this very Pod to be ready.
func evictStray(ctx context.Context, c *kube.Client, pod *unstructured.Unstructured) error {
	err := c.Evict(ctx, pod)
	if ready, _, _ := condition(pod, "Ready"); kube.BudgetCause(err) != "" && ready == "False" {
		return c.DeleteRead(ctx, pod)
	}
	return err
}
