package podnetwork

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// maxTestedPeers limits the handshakes before a cutover, whose number would otherwise grow with the square of the
	// number of nodes.
	maxTestedPeers = 16
	// handshakeTime allows for several attempts, which WireGuard makes 5 s apart.
	handshakeTime = 30 * time.Second
	// sessionTime is how long WireGuard uses the keys of a handshake.
	sessionTime = 3 * time.Minute
	// discardPort is where the packets go that trigger a handshake.
	discardPort = 9
	// flannelExitTime allows for the grace period of flannel's Pod.
	flannelExitTime = 90 * time.Second
)

// Cutover removes the routes of flannel's other backends, once WireGuard is proven to reach the other nodes. flanneld
// leaves them behind, and they are more specific than WireGuard's route, so they carry the traffic until then.
type Cutover struct {
	// Link is the WireGuard interface.
	Link   string         `json:"link"`
	Ranges []netip.Prefix `json:"ranges"`
}

// ID is the same on every host.
func (Cutover) ID() resource.ID { return resource.ID{Kind: "wireguard-cutover", Name: "machine"} }

// isFlannelBypass reports whether a route bypasses WireGuard, and is one that flannel's vxlan or host-gw backend adds.
func isFlannelBypass(r resource.Route) bool {
	return bypassesWireGuard(r) && r.Gateway.IsValid() && r.Unlabelled
}

// Observe returns Present if such routes exist.
func (c Cutover) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	routes, err := selectRoutes(env, c.Ranges, isFlannelBypass)
	return resource.PresentIf(len(routes) > 0), err
}

// Diff reports that the routes will be removed.
func (Cutover) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Present,
		resource.Change{What: "routes", Old: "present", New: "absent", Why: "they bypass WireGuard"})
}

// Apply waits for handshakes with other nodes, and removes the routes. Without handshakes, it changes nothing.
func (c Cutover) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := awaitPreviousFlannel(ctx, env); err != nil {
		return err
	}
	if err := c.awaitHandshakes(ctx, env); err != nil {
		return err
	}
	return removeRoutes(env, c.Ranges, isFlannelBypass)
}

// awaitHandshakes fails unless a sample of the peers complete a handshake, which proves both directions.
func (c Cutover) awaitHandshakes(ctx context.Context, env *resource.Env) error {
	device, err := env.Kernel.WireGuard(c.Link)
	if err != nil {
		return fmt.Errorf("reading the interface %s: %w; see \"kubectl -n %s logs\" for its Pod on this node",
			c.Link, err, flannelNamespace)
	}
	sample := lists.Filter(device.Peers, func(p resource.WireGuardPeer) bool { return len(p.Ranges) > 0 })
	rand.Shuffle(len(sample), func(i, j int) { sample[i], sample[j] = sample[j], sample[i] })
	sample = sample[:min(len(sample), maxTestedPeers)]

	why, err := resource.Poll(ctx, env, time.Second/4, handshakeTime, func(context.Context) (string, error) {
		silent, err := c.triggerHandshakes(env, sample)
		return words.Join(words.Strings(silent), maxTestedPeers), err
	})
	if err == nil && why != "" {
		err = fmt.Errorf("WireGuard got no response from %s within %s, so this node still sends Pod traffic "+
			"unencrypted. Open UDP port %d between the nodes, and apply again", why, handshakeTime, device.Port)
	}
	return err
}

// triggerHandshakes sends a packet to each of the peers that has no session, and returns their endpoints.
func (c Cutover) triggerHandshakes(env *resource.Env, peers []resource.WireGuardPeer) ([]netip.AddrPort, error) {
	device, err := env.Kernel.WireGuard(c.Link)
	if err != nil {
		return nil, fmt.Errorf("reading the interface %s: %w", c.Link, err)
	}

	var silent []netip.AddrPort
	for _, peer := range peers {
		hasSession := slices.ContainsFunc(device.Peers, func(p resource.WireGuardPeer) bool {
			return slices.Contains(p.Ranges, peer.Ranges[0]) && env.Kernel.Now().Sub(p.Handshake) < sessionTime
		})
		if hasSession {
			continue
		}
		silent = append(silent, peer.Endpoint)
		// flannel gives each node's interface the first address of its Pod CIDR. A failure shows as silence.
		_ = env.Kernel.SendThrough(c.Link, netip.AddrPortFrom(peer.Ranges[0].Addr(), discardPort))
	}
	return silent, nil
}

func removeRoutes(env *resource.Env, ranges []netip.Prefix, matches func(resource.Route) bool) error {
	routes, err := selectRoutes(env, ranges, matches)
	if err != nil {
		return err
	}
	for _, r := range routes {
		if err := env.Kernel.RemoveRoute(r); err != nil {
			return fmt.Errorf("removing the route to %s: %w", r.To, err)
		}
	}
	return nil
}

// awaitPreviousFlannel waits until at most one Pod of flannel runs on the host. During a switch, the Pod with the
// previous backend outlasts the rollout by a moment, and would restore its interface and routes.
func awaitPreviousFlannel(ctx context.Context, env *resource.Env) error {
	why, err := resource.Poll(ctx, env, time.Second/4, flannelExitTime, func(ctx context.Context) (string, error) {
		pods, err := env.CRI.Pods(ctx, map[string]string{"io.kubernetes.pod.namespace": flannelNamespace,
			"app": "flannel"})
		if lists.Count(pods, func(p *cri.PodSandbox) bool { return p.State == cri.PodSandboxState_SANDBOX_READY }) > 1 {
			return "flannel's previous Pod is still running", err
		}
		return "", err
	})
	if err == nil && why != "" {
		err = fmt.Errorf("%s after %s; see \"kubectl -n %s get pods -o wide\"", why, flannelExitTime, flannelNamespace)
	}
	return err
}

// PreviousBackend removes what a backend of flannel leaves on a node after a switch to or from WireGuard.
type PreviousBackend struct {
	Links []string `json:"links,omitempty"`
	// Guarded lists the Pod CIDRs whose blackhole routes are removed; see Guard.
	Guarded []netip.Prefix `json:"guarded,omitempty"`
	// PodMTU, if not 0, is the MTU to which the running Pods on Bridge are raised. A node fragments an IPv6 datagram
	// for its tunnel's MTU, so a Pod with WireGuard's smaller MTU would never receive one.
	PodMTU int    `json:"podMTU,omitempty"`
	Bridge string `json:"bridge,omitempty"`
}

// ID is the same on every host.
func (PreviousBackend) ID() resource.ID {
	return resource.ID{Kind: "flannel-backend", Name: "previous"}
}

// Observe records the interfaces and routes that are "left".
func (p PreviousBackend) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	links, linksErr := env.Kernel.Links()
	guards, routesErr := selectRoutes(env, p.Guarded, isGuard)

	left := lists.Filter(p.Links, func(l string) bool { return slices.Contains(links, l) })
	for _, r := range guards {
		left = append(left, "blackhole route to "+r.To.String())
	}
	o := resource.PresentIf(len(left) > 0)
	o.Values = map[string]string{"left": strings.Join(left, ", ")}
	return o, errors.Join(linksErr, routesErr)
}

// Diff reports what will be removed, and the MTU.
func (p PreviousBackend) Diff(o resource.Observed) []resource.Change {
	if o.State != resource.Present {
		return nil
	}
	removal := resource.Change{What: o.Value("left"), Old: "present", New: "absent"}
	return append([]resource.Change{removal}, resource.ChangeIf(p.PodMTU > 0,
		resource.Change{What: "MTU of running Pods", Old: "WireGuard's", New: fmt.Sprint("at least ", p.PodMTU)})...)
}

// Apply raises the MTU first, because the removal of the interfaces and the routes marks the work as done.
func (p PreviousBackend) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := awaitPreviousFlannel(ctx, env); err != nil {
		return err
	}
	if p.PodMTU > 0 {
		if err := env.Kernel.RaiseBridgeMTU(p.Bridge, p.PodMTU); err != nil {
			return fmt.Errorf("raising the MTU of the running Pods to %d: %w", p.PodMTU, err)
		}
	}
	for _, link := range p.Links {
		if err := env.Kernel.RemoveLink(link); err != nil {
			return fmt.Errorf("removing the interface %s: %w", link, err)
		}
	}
	return removeRoutes(env, p.Guarded, isGuard)
}
