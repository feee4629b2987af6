package podnetwork

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path"
	"slices"
	"strings"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

// sandboxes returns the runtime's sandboxes of stray Pods, and the leases of the Pods that are connected by the wrong
// method. It ignores stale leases whose Pod is gone.
func (p PodAddresses) sandboxes(ctx context.Context, env *resource.Env, ranges []netip.Prefix) (
	found []*cri.PodSandbox, leases map[string]string, err error,
) {
	dir := container.LeaseDir(p.Network)
	names, err := env.Files.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("listing the addresses of Pods: %w", err)
	}

	links, err := env.Kernel.Links()
	if err != nil {
		return nil, nil, fmt.Errorf("listing network interfaces: %w", err)
	}

	other := "cali"
	if p.Policy {
		other = "veth"
	}
	mixed := slices.ContainsFunc(links, func(l string) bool { return strings.HasPrefix(l, other) })
	held := map[string][]netip.Addr{}
	for _, name := range names {
		a, err := netip.ParseAddr(name)
		if err != nil || (within(ranges, a) && !mixed) {
			continue // the directory also has other files, such as "lock"
		}
		id, err := container.LeaseHolder(env, path.Join(dir, name))
		if err != nil {
			return nil, nil, err
		}
		held[id] = append(held[id], a)
	}

	if len(held) == 0 {
		return nil, nil, nil // the usual case, which works without the runtime
	}
	all, err := env.CRI.Pods(ctx, nil)
	if err != nil {
		return nil, nil, err
	}

	// list again to include the interfaces of Pods that started meanwhile
	if links, err = env.Kernel.Links(); err != nil {
		return nil, nil, fmt.Errorf("listing network interfaces: %w", err)
	}

	leases = map[string]string{}
	for _, s := range all {
		addresses := held[s.GetId()]
		switch {
		case s.GetState() != cri.PodSandboxState_SANDBOX_READY || len(addresses) == 0:
		case mixed && slices.Contains(links, CalicoLink(s)) != p.Policy:
			found = append(found, s)
			for _, a := range addresses {
				leases[path.Join(dir, a.String())] = s.GetId()
			}
		case slices.ContainsFunc(addresses, func(a netip.Addr) bool { return !within(ranges, a) }):
			found = append(found, s)
		}
	}
	return found, leases, nil
}

// release frees the leases of terminated Pods. The flannel plugin does not free them for Pods that it did not connect.
func (p PodAddresses) release(ctx context.Context, env *resource.Env, leases map[string]string) error {
	all, err := env.CRI.Pods(ctx, nil)
	if err != nil {
		return err
	}

	for lease, id := range leases {
		runs := slices.ContainsFunc(all, func(s *cri.PodSandbox) bool {
			return s.GetId() == id && s.GetState() == cri.PodSandboxState_SANDBOX_READY
		})
		holder, err := container.LeaseHolder(env, lease)
		if err == nil && holder == id && !runs {
			err = env.Files.RemoveAll(lease)
		}
		if err != nil {
			return fmt.Errorf("freeing the address %s: %w", path.Base(lease), err)
		}
	}
	return nil
}
