package podnetwork

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"regexp"
	"slices"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Calico records on a node that Calico runs there. Calico never cleans up after itself, so Undo does: rules left behind
// without updates would keep enforcing outdated network policies.
type Calico struct {
	Record facts.Calico `json:"record"`
	// IPv4 is true if Pods have IPv4 addresses.
	IPv4 bool `json:"ipv4,omitempty"`
	// Gone inverts the desired state: Calico was deleted from the API, and everything it left on the node must be
	// removed.
	Gone bool `json:"gone,omitempty"`
}

// CalicoLink returns Calico's name for a Pod's interface on the host (VethNameForWorkload in libcalico-go).
func CalicoLink(pod *cri.PodSandbox) string {
	sum := sha1.Sum([]byte(pod.GetMetadata().GetNamespace() + "." + pod.GetMetadata().GetName()))
	return "cali" + hex.EncodeToString(sum[:])[:11]
}

// ID returns the same ID on every host.
func (Calico) ID() resource.ID { return resource.ID{Kind: "calico", Name: facts.CalicoFile} }

func (c Calico) file() files.File {
	text, _ := json.Marshal(c.Record) // cannot fail: only strings and numbers
	return files.NewFile(facts.CalicoFile, string(text)+"\n")
}

// Observe reads the record and checks that Pods can reach their gateway. The kernel answers for the gateway by proxy
// ARP, but only if it has a route to that address. Air-gapped hosts often have none.
func (c Calico) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o, err := c.file().Observe(ctx, env)
	if err != nil || !c.IPv4 {
		return o, err
	}

	routes, err := firstRoutes(env)
	// The kernel's routing table gives destinations in little-endian hexadecimal. These are the default route,
	// 169.254.0.0 and the gateway, 169.254.1.1.
	routeToGateway := regexp.MustCompile(`(?m)^\S+\s+(00000000|0000FEA9|0101FEA9)\s`)
	if len(routes) > 0 && !routeToGateway.Match(routes) {
		o.Warning = "the host has no default route, so Pods cannot reach Calico's gateway"
		o.Remedy = "Add a default route to the host's network configuration, or a route to 169.254.1.1 through any interface"
		if o.State == resource.Absent { // never block other repairs on a node that already runs Calico
			o.Blocked = o.Warning + ". " + o.Remedy
			o.Warning = ""
		}
	}
	return o, err
}

// Diff compares the record or, with Gone, reports the cleanup.
func (c Calico) Diff(o resource.Observed) []resource.Change {
	switch {
	case !c.Gone:
		return c.file().Diff(o)
	case o.State == resource.Present:
		return []resource.Change{{What: "Calico rules, interfaces and files", Old: "present", New: "absent"}}
	}
	return nil
}

// Apply writes the record. With Gone, it cleans up instead, but first waits for Felix to exit, because Felix would
// re-create its rules.
func (c Calico) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	if !c.Gone {
		return c.file().Apply(ctx, env, o)
	}

	if err := awaitDeletedPod(ctx, env, "calico-node", time.Second); err != nil {
		return err
	}
	return c.Undo(ctx, env, o)
}

// awaitDeletedPod waits until the node runs no Pod with the given k8s-app label.
func awaitDeletedPod(ctx context.Context, env *resource.Env, app string, interval time.Duration) error {
	why, err := resource.Poll(ctx, env, interval, 2*time.Minute, func(ctx context.Context) (string, error) {
		pods, err := env.CRI.Pods(ctx, map[string]string{"k8s-app": app})
		if slices.ContainsFunc(pods, sandboxRuns) {
			return "the " + app + " Pod is still running", nil
		}
		return "", err
	})
	if why != "" {
		return fmt.Errorf("%s although it was deleted; see \"journalctl -u kubelet\"", why)
	}
	return err
}

func sandboxRuns(p *cri.PodSandbox) bool { return p.GetState() == cri.PodSandboxState_SANDBOX_READY }

// Undo removes Calico's rules, interfaces and files. The record is removed last: without it, Calico on this machine
// counts as not managed by Kubewright.
func (c Calico) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if o, err := c.file().Observe(ctx, env); err != nil || o.State == resource.Absent {
		return err
	}
	leftovers := Leftovers{Links: []string{"vxlan.calico", "vxlan-v6.calico"}, Chains: []string{"cali-", "cali:"}}
	nothingPreexisted := resource.Observed{}
	if err := leftovers.Empty(ctx, env, nothingPreexisted); err != nil {
		return err
	}

	// The kernel frees deleted rules in the background, and their IP sets remain in use until then. A set that outlasts
	// the wait is left behind.
	_, err := resource.Poll(ctx, env, 100*time.Millisecond, 10*time.Second, func(context.Context) (string, error) {
		if err := env.Kernel.RemoveIPSets("cali"); err != nil {
			return "cannot remove a Calico IP set: " + err.Error(), nil
		}
		return "", nil
	})
	if err != nil {
		return err
	}

	// Remove only the addresses in Calico's IP pools from the IP-in-IP interface, which belongs to the kernel module.
	// The keys of BlockSizes are the CIDRs of those pools.
	addresses, err := env.Kernel.Addresses("tunl0")
	for cidr := range c.Record.BlockSizes {
		pool, _ := netip.ParsePrefix(cidr)
		for _, a := range addresses {
			if pool.Contains(a.Addr()) {
				err = errors.Join(err, env.Kernel.RemoveAddress("tunl0", a))
			}
		}
	}
	if err != nil {
		return fmt.Errorf("removing Calico's address from tunl0: %w", err)
	}

	for _, path := range []string{
		"/opt/cni/bin/calico", "/opt/cni/bin/calico-ipam", "/etc/cni/net.d/calico-kubeconfig",
		"/var/lib/calico", "/var/log/calico", "/run/calico", facts.CalicoFile,
	} {
		if err := env.Files.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// firstRoutes returns the start of the IPv4 routing table, where the kernel lists default routes. The whole table has
// a line for every node and can be large.
func firstRoutes(env *resource.Env) ([]byte, error) {
	f, err := env.Files.Open("/proc/net/route")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	routes, err := io.ReadAll(io.LimitReader(f, 1<<20))
	return routes, errors.Join(err, f.Close())
}
