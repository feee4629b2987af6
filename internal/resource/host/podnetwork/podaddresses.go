package podnetwork

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// PodAddresses ensures that a host's Pods, and the bridge that connects them, have addresses in the node's Pod CIDR. A
// node that is registered again gets a different Pod CIDR, and other nodes have no route to addresses in the old one.
// The old CIDR is not restored, because it may belong to another node by now.
type PodAddresses struct {
	// Node is the name of the node.
	Node string `json:"node"`
	// API is accessed with the kubelet's credentials.
	API kubeapi.API `json:"api"`
	// Network is the name of the CNI configuration, under which the host-local plugin stores address leases.
	Network string `json:"network"`
	// Bridge is the name of the bridge interface: "cni0".
	Bridge string `json:"bridge"`
	// Policy is set if Calico connects the Pods instead of the bridge, which Calico needs to enforce NetworkPolicies.
	// Pods that were connected by the other method are also replaced.
	Policy bool `json:"policy,omitempty"`
}

// ID is named after the node.
func (p PodAddresses) ID() resource.ID { return resource.ID{Kind: "pod-addresses", Name: p.Node} }

// strays holds the bridge addresses and Pods that are outside the node's Pod CIDRs.
type strays struct {
	ranges    []netip.Prefix
	addresses []netip.Prefix // addresses of the bridge
	gateways  []netip.Prefix // addresses that the bridge lacks
	strayPods
}

// strayPods holds the Pods that must be replaced.
type strayPods struct {
	// managed are the Pods that a controller will replace.
	managed []*corev1.Pod
	// unmanaged are the names of the Pods that nothing would re-create.
	unmanaged []string
	// leases maps host-local's lease files to sandbox IDs, for Pods connected by the wrong method.
	leases map[string]string
}

// findStrays returns the Pods that must be replaced, the bridge's addresses outside the node's Pod CIDRs, and the
// gateway addresses that the bridge lacks. It finds none if the node has no Pod CIDRs yet, the Node does not exist, or
// the API is unreachable.
func (p PodAddresses) findStrays(ctx context.Context, env *resource.Env, freshness kube.Freshness) (strays, error) {
	ranges, err := ownPodCIDRs(ctx, env, p.API, p.Node, freshness)
	if err != nil || len(ranges) == 0 {
		return strays{}, err
	}
	stray := strays{ranges: ranges}
	stray.strayPods, err = p.findStrayPods(ctx, env, stray.ranges)
	if err != nil {
		return stray, err
	}
	if len(stray.unmanaged) > 0 {
		// Pods without a controller are not evicted, and still need the bridge's old address as their gateway.
		return stray, nil
	}

	addresses, err := env.Kernel.Addresses(p.Bridge)
	if err != nil {
		return strays{}, fmt.Errorf("listing the addresses of %s: %w", p.Bridge, err)
	}
	if stray.gateways, err = p.missingGateways(env, ranges, addresses); err != nil {
		return strays{}, err
	}
	stray.addresses = slices.DeleteFunc(addresses, func(a netip.Prefix) bool { return within(stray.ranges, a.Addr()) })
	return stray, nil
}

// missingGateways returns the addresses that Pods on the bridge use as their gateway, and that the bridge lacks. The
// bridge plugin adds them only when the next Pod starts. The gateway of a Pod CIDR is its first host address.
func (p PodAddresses) missingGateways(env *resource.Env, ranges, bridgeAddresses []netip.Prefix) (
	[]netip.Prefix, error,
) {
	var missing []netip.Prefix
	for _, r := range ranges {
		if gateway := netip.PrefixFrom(r.Addr().Next(), r.Bits()); !slices.Contains(bridgeAddresses, gateway) {
			missing = append(missing, gateway)
		}
	}

	if len(missing) == 0 || p.Policy { // with Policy, Calico connects the Pods instead of the bridge
		return nil, nil
	}
	links, err := env.Kernel.Links()
	if err != nil || !slices.Contains(links, p.Bridge) {
		return nil, err
	}

	// A gateway is needed only if some Pod has an address in its CIDR.
	leases, err := readLeases(env, container.LeaseDir(p.Network))
	return slices.DeleteFunc(missing, func(gateway netip.Prefix) bool {
		return !slices.ContainsFunc(slices.Collect(maps.Keys(leases)), gateway.Contains)
	}), err
}

// ownPodCIDRs returns the Pod CIDRs of the host's Node. It returns none if the Node does not exist or the API is
// unreachable.
func ownPodCIDRs(ctx context.Context, env *resource.Env, api kubeapi.API, node string, freshness kube.Freshness) (
	[]netip.Prefix, error,
) {
	live, _, err := kubenode.ReadOwn(ctx, env, api, node, freshness)
	if err != nil || live == nil {
		return nil, err
	}

	var ranges []netip.Prefix
	for _, text := range kubenode.PodRanges(live) {
		r, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("parsing the Pod CIDR of node %s: %w", node, err)
		}
		ranges = append(ranges, r)
	}
	return ranges, nil
}

func within(ranges []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(ranges, func(r netip.Prefix) bool { return r.Contains(a) })
}

// findStrayPods returns the running Pods that have an address outside the Pod CIDRs, or are connected by the wrong
// method: by the bridge although Policy is set, or by Calico although it is not.
func (p PodAddresses) findStrayPods(ctx context.Context, env *resource.Env, ranges []netip.Prefix) (strayPods, error) {
	straySandboxes, leases, err := p.findStraySandboxes(ctx, env, ranges)
	if err != nil || len(straySandboxes) == 0 {
		return strayPods{}, err // the usual case, which needs no API request
	}

	c, err := kubenode.AsKubelet(ctx, env, p.API, p.Node)
	if err != nil {
		return strayPods{}, err
	}
	pods, err := c.PodsOn(ctx, p.Node)
	if err != nil {
		return strayPods{}, kubeapi.MarkTransient(fmt.Errorf("listing the Pods on %s: %w", p.Node, err))
	}
	stray := sortStrays(straySandboxes, pods)
	stray.leases = leases
	return stray, nil
}

// sortStrays separates Pods that have a controller from those that nothing would re-create. It ignores Pods that were
// deleted from the API, which the kubelet is already stopping. Static Pods are recognized by annotation, because their
// mirror Pods have different UIDs.
func sortStrays(running []*cri.PodSandbox, pods []*corev1.Pod) strayPods {
	var stray strayPods
	for _, sandbox := range running {
		i := slices.IndexFunc(pods, func(pod *corev1.Pod) bool {
			return string(pod.UID) == sandbox.GetLabels()["io.kubernetes.pod.uid"]
		})
		inAPI := i >= 0
		isStatic := sandbox.GetAnnotations()["kubernetes.io/config.source"] == "file"
		switch {
		case inAPI && metav1.GetControllerOfNoCopy(pods[i]) != nil:
			stray.managed = append(stray.managed, pods[i])
		case inAPI, isStatic:
			stray.unmanaged = append(stray.unmanaged,
				sandbox.GetMetadata().GetNamespace()+"/"+sandbox.GetMetadata().GetName())
		}
	}

	slices.SortFunc(stray.managed, kube.CompareNames)
	slices.Sort(stray.unmanaged)
	return stray
}

// strayDetails is the observation of a PodAddresses.
type strayDetails struct {
	// Ranges are the node's Pod CIDRs. Bridge lists the other networks in which the bridge has an address.
	Ranges []string `json:"ranges,omitempty"`
	Bridge []string `json:"bridge,omitempty"`
	// Gateways are the addresses that the bridge lacks.
	Gateways []netip.Prefix `json:"gateways,omitempty"`
	// Pods are the stray Pods that have a controller.
	Pods []string `json:"pods,omitempty"`
	// Why is the reason to replace Pods that are connected by the wrong method.
	Why string `json:"why,omitempty"`
}

// Observe records strayDetails. Stray Pods without a controller only cause a warning, because the user must re-create
// them.
func (p PodAddresses) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	stray, err := p.findStrays(ctx, env, kube.Cached)
	if err != nil {
		return resource.Observed{}, err
	}
	d := strayDetails{Gateways: stray.gateways, Ranges: words.Strings(stray.ranges)}
	for _, a := range stray.addresses {
		d.Bridge = append(d.Bridge, a.Masked().String())
	}

	for _, pod := range stray.managed {
		d.Pods = append(d.Pods, kube.NameOf(pod))
	}

	// Only the Pods that are connected by the wrong method (the bridge or Calico) have their leases listed.
	wrongMethod := len(stray.leases) > 0
	switch {
	case wrongMethod && p.Policy:
		d.Why = "NetworkPolicies do not apply to Pods created before Calico enforced them"
	case wrongMethod:
		d.Why = "they were connected by Calico, which the cluster no longer uses"
	}

	o := resource.Observed{State: resource.Present}.WithDetails(d)
	if len(stray.unmanaged) > 0 {
		o.Warning = words.Join(stray.unmanaged, kubeapi.MaxNames) + ": " + cmp.Or(d.Why,
			"other nodes cannot reach addresses in the node's previous Pod CIDR; its Pod CIDR is "+
				strings.Join(d.Ranges, ", ")+" now")
		o.Remedy = "These Pods have no controller: delete and re-create them yourself"
	}
	return o, nil
}

// Diff reports the change to the bridge and the Pods that are re-created.
func (p PodAddresses) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	d := resource.DetailsOf[strayDetails](o)
	ranges := strings.Join(d.Ranges, ", ")
	if len(d.Bridge) > 0 {
		changes = append(changes, resource.Change{
			What: "Pod CIDR of " + p.Bridge, Old: strings.Join(d.Bridge, ", "), New: ranges,
			Why: "the node was registered again and got a different Pod CIDR",
		})
	}

	for _, gateway := range d.Gateways {
		changes = append(changes, resource.Change{What: "address of " + p.Bridge, New: gateway.String(),
			Why: "the node's Pods use it as their gateway"})
	}

	if len(d.Pods) > 0 {
		changes = append(changes, resource.Change{
			What: "Pods", Old: strings.Join(d.Pods, ", "), New: "re-created", Disturbs: true,
			Why: cmp.Or(d.Why, "their addresses are outside the node's Pod CIDR, "+ranges+
				", so other nodes cannot reach them"),
		})
	}
	return changes
}

// Apply evicts the stray Pods, waits until they have terminated, and corrects the addresses of the bridge.
func (p PodAddresses) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	stray, err := p.findStrays(ctx, env, kube.Current)
	if err != nil {
		return err
	}

	if len(stray.managed) > 0 {
		if err := errors.Join(p.evictAll(ctx, env, stray.ranges), p.freeLeases(ctx, env, stray.leases)); err != nil {
			return err
		}
		// A new Pod may have changed the bridge.
		if stray, err = p.findStrays(ctx, env, kube.Current); err != nil {
			return err
		}
	}

	for _, a := range stray.addresses {
		if err := env.Kernel.RemoveAddress(p.Bridge, a); err != nil {
			return fmt.Errorf("removing address %s from %s: %w", a, p.Bridge, err)
		}
	}

	for _, a := range stray.gateways {
		if err := env.Kernel.AddAddress(p.Bridge, a); err != nil {
			return fmt.Errorf("adding address %s to %s: %w", a, p.Bridge, err)
		}
	}
	return nil
}

// evictAll evicts stray Pods until none with a controller remains.
func (p PodAddresses) evictAll(ctx context.Context, env *resource.Env, ranges []netip.Prefix) error {
	var remedies []string
	why, err := resource.Poll(ctx, env, drain.EvictRetryInterval, drain.DefaultTimeout,
		func(ctx context.Context) (string, error) {
			why, fixes, err := p.evictOnce(ctx, env, ranges)
			remedies = fixes
			if _, transient := errors.AsType[resource.TransientError](err); transient { // API servers may be restarting
				return err.Error(), nil
			}
			return why, err
		})
	if err == nil && why != "" {
		err = fmt.Errorf("timed out after %s waiting for Pods to be replaced: %s. %s",
			drain.DefaultTimeout, why, strings.Join(append(remedies, "Run the command again to continue"), ". "))
	}
	return err
}

// evictOnce tries to evict each stray Pod that is not terminating yet. It returns a description of the remaining Pods
// and suggested fixes.
func (p PodAddresses) evictOnce(ctx context.Context, env *resource.Env, ranges []netip.Prefix) (
	remaining string, remedies []string, err error,
) {
	stray, err := p.findStrayPods(ctx, env, ranges)
	if err != nil || len(stray.managed) == 0 {
		return "", nil, err
	}
	c, err := kubenode.AsKubelet(ctx, env, p.API, p.Node)
	if err != nil {
		return "", nil, err
	}

	var reasons []string
	for _, pod := range stray.managed {
		var why, remedy string
		if pod.DeletionTimestamp != nil {
			const whyUnreachable = "" // the node is reachable, because this code runs on it
			why, remedy = drain.ExplainTerminating(pod, whyUnreachable, env.Kernel.Now())
		} else {
			why, remedy = drain.ExplainRefusal(evictStray(ctx, c, pod))
		}
		reasons = append(reasons, kube.NameOf(pod)+" "+why)
		if remedy != "" && !slices.Contains(remedies, remedy) {
			remedies = append(remedies, remedy)
		}
	}
	return words.Join(reasons, kubeapi.MaxNames), remedies, nil
}

// evictStray evicts a Pod as its PodDisruptionBudget allows, which the NodeRestriction admission plugin permits a
// kubelet on its own node. An unready Pod is deleted regardless of its budget: it can never become ready with its
// address, and the budget may be waiting for exactly that Pod.
func evictStray(ctx context.Context, c *kube.Client, pod *corev1.Pod) error {
	err := c.Evict(ctx, pod)
	if kube.BudgetCause(err) != "" && kube.PodCondition(pod, corev1.PodReady).Status == corev1.ConditionFalse {
		return c.DeleteGracefully(ctx, pod)
	}
	return err
}
