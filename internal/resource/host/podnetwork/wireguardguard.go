package podnetwork

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// Guard watches the blackhole routes to the cluster's Pod CIDRs. flanneld deletes its WireGuard interface when it
// exits, and without these routes, Pod traffic would then follow the default route unencrypted. Unit adds them, and
// stays active if they are deleted. Other resources ensure that it runs.
type Guard struct {
	Unit   string         `json:"unit"`
	Ranges []netip.Prefix `json:"ranges"`
}

// ID is the same on every host.
func (Guard) ID() resource.ID { return resource.ID{Kind: "wireguard-guard", Name: "machine"} }

// Observe returns Absent if a route is missing.
func (g Guard) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	guards, err := selectRoutes(env, g.Ranges, isGuard)
	return resource.PresentIf(len(guards) >= len(g.Ranges)), err
}

// Diff reports that the routes will be added.
func (Guard) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent, resource.Creation())
}

// Apply reloads the unit.
func (g Guard) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Systemd.Reload(ctx, g.Unit)
}

func isGuard(r resource.Route) bool { return r.Drops && r.Metric == facts.GuardMetric }

// selectRoutes returns the routes into the given CIDRs that match.
func selectRoutes(env *resource.Env, ranges []netip.Prefix, matches func(resource.Route) bool,
) (selected []resource.Route, err error) {
	for _, cidr := range ranges {
		routes, err := env.Kernel.Routes(cidr)
		if err != nil {
			return nil, fmt.Errorf("listing the routes to %s: %w", cidr, err)
		}
		selected = append(selected, slices.DeleteFunc(routes, func(r resource.Route) bool { return !matches(r) })...)
	}
	return selected, nil
}

// bypassesWireGuard reports whether a route into a Pod CIDR takes packets off the node unencrypted.
func bypassesWireGuard(r resource.Route) bool {
	switch {
	case r.Drops, r.Link == facts.WireGuardLink, r.Link == facts.WireGuardLinkV6:
		return false
	case r.Gateway.IsValid():
		return true
	}
	toLocalPods := r.Link == "cni0" || strings.HasPrefix(r.Link, "cali")
	toOwnAddress := r.Link == facts.VXLANLink || r.Link == facts.VXLANLinkV6
	return !toLocalPods && !toOwnAddress
}

// Encrypted checks that a node's Pod traffic can leave only through WireGuard, even while flannel is down.
type Encrypted struct {
	Ranges []netip.Prefix `json:"ranges"`
}

// ID is the same on every host.
func (Encrypted) ID() resource.ID { return resource.ID{Kind: "pod-encryption", Name: "machine"} }

// Escalation refers to Guard and Cutover, which removes only flannel's routes.
func (Encrypted) Escalation(c condition.Condition) resource.Escalation {
	if c.Cause == condition.NetworkOverlap {
		return resource.Escalation{Advice: `Stop the program that adds the route, such as a DHCP client or a routing ` +
			`daemon; "ip route show ` + c.Subject + `" on the host names it after "proto"`}
	}
	return resource.Escalation{Action: "send all Pod traffic through WireGuard"}
}

// Check reports routes that bypass WireGuard, and then missing blackhole routes.
func (e Encrypted) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	bypasses, err := selectRoutes(env, e.Ranges, bypassesWireGuard)
	if err != nil {
		return condition.Condition{}, err
	}
	if len(bypasses) > 0 {
		return describeBypasses(bypasses), nil
	}

	guard, err := Guard{Ranges: e.Ranges}.Observe(ctx, env)
	if err != nil || guard.State == resource.Present {
		return condition.Condition{}, err
	}
	return condition.Newf(condition.Unencrypted, "blackhole route",
		"Pod traffic would leave unencrypted while flannel restarts: the blackhole route to %s is missing",
		strings.Join(words.Strings(e.Ranges), " or ")), nil
}

// describeBypasses returns the condition for routes that bypass WireGuard. It names a route of another program if there
// is one, because an apply leaves those.
func describeBypasses(routes []resource.Route) condition.Condition {
	foreign := slices.IndexFunc(routes, func(r resource.Route) bool { return !isFlannelBypass(r) })
	route := routes[max(0, foreign)]
	path := "bypasses WireGuard"
	if route.Link != "" {
		path = "uses " + route.Link + " instead of WireGuard"
	}

	c := condition.Newf(condition.Unencrypted, route.To.String(), "Pod traffic is not encrypted: the route to %s %s",
		route.To, path)
	if len(routes) > 1 {
		c.Message += fmt.Sprintf(", like %s", words.Count(len(routes)-1, "other route"))
	}
	if foreign >= 0 {
		c.Cause = condition.NetworkOverlap
	}
	return c
}
