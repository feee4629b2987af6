package podnetwork

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// FlannelRoutes restores the routes that flannel's VXLAN backend creates with DirectRouting. These routes use the
// host's own interface, so a restart of systemd-networkd removes them. flanneld writes a route only at startup and when
// the other node changes (handleSubnetEvents in pkg/backend/vxlan). Apply restarts flanneld.
type FlannelRoutes struct {
	// Ranges are the cluster's Pod CIDRs.
	Ranges []netip.Prefix `json:"ranges"`
	// Peers is the number of other nodes on which flannel has started. A kubelet may not read other Nodes, so routes
	// are counted instead of compared.
	Peers int `json:"peers"`
}

// RouteCount is the number of routes to other nodes' Pods in one IP family.
type RouteCount struct {
	Direct   int `json:"direct"`
	Tunneled int `json:"tunneled"`
}

// RouteCounts has an entry for each IP family. It is empty while flanneld is starting.
type RouteCounts []RouteCount

// Lost reports whether most direct routes of an IP family are missing, given the number of other nodes. A few missing
// routes do not count, because the Nodes that they lead to may have been deleted.
func (counts RouteCounts) Lost(peers int) bool {
	return slices.ContainsFunc(counts, func(c RouteCount) bool { return peers-c.Direct-c.Tunneled > c.Direct })
}

// countRoutes counts the routes into each of the cluster's Pod CIDRs. A route through one of flannel's interfaces is
// tunneled, and any other is direct.
func countRoutes(env *resource.Env, ranges []netip.Prefix) (RouteCounts, error) {
	counts := make(RouteCounts, len(ranges))
	for i, r := range ranges {
		routes, err := env.Kernel.Routes(r)
		if err != nil {
			return nil, fmt.Errorf("listing the routes to %s: %w", r, err)
		}
		for _, route := range routes {
			switch toAnotherNode := route.Gateway.IsValid() && route.To != r; {
			case !toAnotherNode:
			case strings.HasPrefix(route.Link, "flannel"):
				counts[i].Tunneled++
			default:
				counts[i].Direct++
			}
		}
	}
	return counts, nil
}

// settledRoutes counts the routes if flanneld has had time to write them.
func settledRoutes(ctx context.Context, env *resource.Env, ranges []netip.Prefix) (RouteCounts, error) {
	// Count first: the routes of a flanneld that starts in between would be incomplete.
	counts, err := countRoutes(env, ranges)
	if err != nil || !flannelSettled(ctx, env) {
		return RouteCounts{}, err
	}
	return counts, nil
}

// ID is the same on every host.
func (FlannelRoutes) ID() resource.ID { return resource.ID{Kind: "flannel-routes", Name: "direct"} }

// Observe returns Absent if the routes are lost.
func (f FlannelRoutes) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	counts, err := settledRoutes(ctx, env, f.Ranges)
	if counts.Lost(f.Peers) {
		return resource.Observed{State: resource.Absent}, nil
	}
	return resource.Observed{State: resource.Present}, err
}

// Diff reports a restart of flannel.
func (FlannelRoutes) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent,
		resource.Change{What: "direct routes to other nodes", Old: "missing", New: "restored",
			Why: "flannel is restarted: it adds these routes only at startup"})
}

// Apply restarts flanneld, and waits for the routes.
func (f FlannelRoutes) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := restartFlannel(ctx, env); err != nil {
		return err
	}

	why, err := resource.Poll(ctx, env, time.Second, kubenode.RegisterTime, func(context.Context) (string, error) {
		counts, err := countRoutes(env, f.Ranges)
		if counts.Lost(f.Peers) {
			return "flannel has not restored the routes to other nodes", nil
		}
		return "", err
	})
	if err == nil && why != "" {
		err = fmt.Errorf("%s within %s of its restart; see \"kubectl -n %s logs\" for its Pod on this node",
			why, kubenode.RegisterTime, flannelNamespace)
	}
	return err
}

// FlannelRoutesReport returns the RouteCounts of a node.
type FlannelRoutesReport struct {
	// Ranges are the cluster's Pod CIDRs.
	Ranges []netip.Prefix `json:"ranges"`
}

// ID is the same on every host.
func (FlannelRoutesReport) ID() resource.ID {
	return resource.ID{Kind: "flannel-route-counts", Name: "machine"}
}

// Look counts the routes.
func (r FlannelRoutesReport) Look(ctx context.Context, env *resource.Env) (RouteCounts, error) {
	return settledRoutes(ctx, env, r.Ranges)
}
