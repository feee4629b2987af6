package container

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Calico is that a node remembers that Calico runs on it. Calico never cleans up, so undoing this does: rules that
// nobody updates would go on enforcing the policies of then.
type Calico struct {
	Record facts.Calico `json:"record"`
	// IPv4 says that Pods have such addresses.
	IPv4 bool `json:"ipv4,omitempty"`
	// Gone asks for the opposite: Calico was deleted in the API, and nothing of it is left.
	Gone bool `json:"gone,omitempty"`
}

// CalicoLink is what Calico calls a Pod's interface on the host (VethNameForWorkload in libcalico-go).
func CalicoLink(pod *cri.PodSandbox) string {
	sum := sha1.Sum([]byte(pod.GetMetadata().GetNamespace() + "." + pod.GetMetadata().GetName()))
	return "cali" + hex.EncodeToString(sum[:])[:11]
}

// ID is the same everywhere.
func (Calico) ID() resource.ID { return resource.ID{Kind: "calico", Name: facts.CalicoFile} }

func (c Calico) file() files.File {
	text, _ := json.Marshal(c.Record) // names and numbers
	return files.NewFile(facts.CalicoFile, string(text)+"\n")
}

// Observe reads the record, and whether Pods can find their gateway: the kernel answers for it by proxy ARP, but only
// if it has a route there. Air-gapped hosts often have none.
func (c Calico) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o, err := c.file().Observe(ctx, env)
	if err != nil || !c.IPv4 {
		return o, err
	}
	routes, err := resource.ReadIfThere(env, "/proc/net/route")
	if len(routes) > 0 && !regexp.MustCompile(`(?m)^\S+\s+(00000000|0000FEA9|0101FEA9)\s`).Match(routes) {
		o.Warning = "the host has no default route, so Pods will not find Calico's gateway"
		o.Remedy = "Add one to its network configuration, or a route to 169.254.1.1 by any interface"
		if o.State == resource.Absent { // one that runs already must not be kept from other repairs
			o.Blocked, o.Warning = o.Warning+". "+o.Remedy, ""
		}
	}
	return o, err
}

// Diff compares the record.
func (c Calico) Diff(o resource.Observed) []resource.Change {
	switch {
	case !c.Gone:
		return c.file().Diff(o)
	case o.State == resource.Present:
		return []resource.Change{{What: "rules, interfaces and files of Calico", Old: "present", New: "absent"}}
	}
	return nil
}

// Apply writes it, or cleans up once Felix has ended, which would write its rules again.
func (c Calico) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	if !c.Gone {
		return c.file().Apply(ctx, env, o)
	}
	why, err := resource.Patiently(ctx, env, time.Second, 2*time.Minute, func(ctx context.Context) (string, error) {
		pods, err := env.CRI.Pods(ctx, map[string]string{"k8s-app": "calico-node"})
		if slices.ContainsFunc(pods, sandboxRuns) {
			return "the Pod calico-node still runs", nil
		}
		return "", err
	})
	if why != "" {
		return fmt.Errorf("%s, although it was deleted: \"journalctl -u kubelet\" says why", why)
	}
	if err != nil {
		return err
	}
	return c.Undo(ctx, env, o)
}

func sandboxRuns(p *cri.PodSandbox) bool { return p.GetState() == cri.PodSandboxState_SANDBOX_READY }

// Undo cleans up. The record goes last: without it, a Calico on this machine is somebody else's.
func (c Calico) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if o, err := c.file().Observe(ctx, env); err != nil || o.State == resource.Absent {
		return err
	}
	left := PodNetwork{Links: []string{"vxlan.calico", "vxlan-v6.calico"}, Chains: []string{"cali-", "cali:"}}
	if err := left.Empty(ctx, env, resource.Observed{}); err != nil {
		return err
	}
	// The kernel frees deleted rules in the background, and until then their sets are in use.
	_, err := resource.Patiently(ctx, env, 100*time.Millisecond, 10*time.Second, func(context.Context) (string, error) {
		if err := env.Kernel.RemoveIPSets("cali"); err != nil {
			return "an IP set of Calico stays: " + err.Error(), nil
		}
		return "", nil
	})
	if err != nil {
		return err
	}
	addresses, err := env.Kernel.Addresses("tunl0") // the interface itself is the kernel module's
	for cidr := range c.Record.BlockSizes {
		pool, _ := netip.ParsePrefix(cidr)
		for _, a := range addresses {
			if pool.Contains(a.Addr()) {
				err = errors.Join(err, env.Kernel.RemoveAddress("tunl0", a))
			}
		}
	}
	if err != nil {
		return fmt.Errorf("taking Calico's address from tunl0: %w", err)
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
