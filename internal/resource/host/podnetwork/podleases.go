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

// findStraySandboxes returns the runtime's sandboxes of the Pods that have an address outside ranges, or are connected
// by the wrong method (Calico or the bridge). For the latter, leases maps each lease file to its sandbox ID. It ignores
// stale leases whose Pod is gone.
func (p PodAddresses) findStraySandboxes(ctx context.Context, env *resource.Env, ranges []netip.Prefix) (
	stray []*cri.PodSandbox, leases map[string]string, err error,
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

	methodsMixed := p.hasLinksOfOtherMethod(links)
	suspects := map[string][]netip.Addr{} // by sandbox ID
	for _, name := range names {
		a, err := netip.ParseAddr(name)
		if err != nil {
			continue // the directory also has other files, such as "lock"
		}
		// An address in range is suspect only if some Pod may be connected by the wrong method.
		if within(ranges, a) && !methodsMixed {
			continue
		}

		id, err := container.LeaseHolder(env, path.Join(dir, name))
		if err != nil {
			return nil, nil, err
		}
		suspects[id] = append(suspects[id], a)
	}
	if len(suspects) == 0 {
		return nil, nil, nil // the usual case, which works without the runtime
	}
	return p.strayHolders(ctx, env, suspects, ranges, methodsMixed)
}

// hasLinksOfOtherMethod reports whether any of the network interfaces may connect a Pod by the wrong method.
func (p PodAddresses) hasLinksOfOtherMethod(links []string) bool {
	prefix := "cali"
	if p.Policy {
		prefix = "veth"
	}
	return slices.ContainsFunc(links, func(link string) bool { return strings.HasPrefix(link, prefix) })
}

// strayHolders returns the running sandboxes that have an address outside ranges or are connected by the wrong method,
// and the lease files of the latter with their sandbox IDs. suspects holds the addresses to check, by sandbox ID. The
// method is checked only if methodsMixed is set.
func (p PodAddresses) strayHolders(
	ctx context.Context, env *resource.Env, suspects map[string][]netip.Addr, ranges []netip.Prefix, methodsMixed bool,
) (stray []*cri.PodSandbox, leases map[string]string, err error) {
	all, err := env.CRI.Pods(ctx, anyLabels)
	if err != nil {
		return nil, nil, err
	}

	// List the interfaces after the Pods, to include those of Pods that started meanwhile.
	links, err := env.Kernel.Links()
	if err != nil {
		return nil, nil, fmt.Errorf("listing network interfaces: %w", err)
	}

	leases = map[string]string{}
	for _, sandbox := range all {
		addresses := suspects[sandbox.GetId()]
		if sandbox.GetState() != cri.PodSandboxState_SANDBOX_READY || len(addresses) == 0 {
			continue
		}

		connectedByCalico := slices.Contains(links, CalicoLink(sandbox))
		wrongMethod := methodsMixed && connectedByCalico != p.Policy // with Policy, Calico must connect the Pods
		outOfRange := slices.ContainsFunc(addresses, func(a netip.Addr) bool { return !within(ranges, a) })
		if wrongMethod || outOfRange {
			stray = append(stray, sandbox)
		}
		if wrongMethod {
			for _, a := range addresses {
				leases[path.Join(container.LeaseDir(p.Network), a.String())] = sandbox.GetId()
			}
		}
	}
	return stray, leases, nil
}

// freeLeases removes the lease files of terminated Pods, because the flannel plugin does not free the leases of Pods
// that it did not connect. leases maps each file to its sandbox ID. A file that names another sandbox by now stays.
func (p PodAddresses) freeLeases(ctx context.Context, env *resource.Env, leases map[string]string) error {
	sandboxes, err := env.CRI.Pods(ctx, anyLabels)
	if err != nil {
		return err
	}

	for leaseFile, sandboxID := range leases {
		stillRuns := slices.ContainsFunc(sandboxes, func(s *cri.PodSandbox) bool {
			return s.GetId() == sandboxID && s.GetState() == cri.PodSandboxState_SANDBOX_READY
		})
		holder, err := container.LeaseHolder(env, leaseFile)
		if err == nil && holder == sandboxID && !stillRuns {
			err = env.Files.RemoveAll(leaseFile)
		}
		if err != nil {
			return fmt.Errorf("freeing the address %s: %w", path.Base(leaseFile), err)
		}
	}
	return nil
}
