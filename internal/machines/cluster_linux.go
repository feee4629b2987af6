package machines

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
)

// PrepareForCluster checks that this computer can run machines with a default Kubernetes cluster on them, and builds
// their root file system. It creates no machine. For mirror, see UpOptions.DebianMirror.
func (s *Set) PrepareForCluster(ctx context.Context, mirror string) error {
	if err := checkMirror(mirror); err != nil {
		return err
	}

	s.prepareKernel()
	err := s.checkRequirements(
		feature{"filtering of bridged traffic", probeBridgeNetfilter},
		feature{"VXLAN", probeVXLAN},
		feature{"nftables rules for Services", probeServiceRules},
	)
	if err != nil {
		return err
	}
	_, err = s.ensureRootFS(ctx, codeName(DefaultDebian), mirror)
	return err
}

func probeBridgeNetfilter() error {
	if _, err := os.Stat("/proc/sys/net/bridge"); err != nil {
		return errors.New("not supported by the kernel; load the module: modprobe br_netfilter")
	}
	return nil
}

func probeVXLAN() error {
	return onThread(func() error {
		ns, err := netns.New()
		if err != nil {
			return nil // probeNetwork reports it
		}
		defer ns.Close()
		if err := netlink.LinkAdd(&netlink.Vxlan{LinkAttrs: netlink.LinkAttrs{Name: "probe"}, VxlanId: 1}); err != nil {
			return fmt.Errorf("creating an interface: %w; load the module: modprobe vxlan", err)
		}
		return nil
	})
}

// probeServiceRules tests the expressions that kube-proxy and flannel use.
func probeServiceRules() error {
	const rules = `table ip probe {
	chain forward {
		type filter hook forward priority filter;
		ct state new reject
	}
	chain postrouting {
		type nat hook postrouting priority srcnat;
		fib saddr type local numgen random mod 2 == 0 masquerade
	}
}
`
	return probeRules(rules, `the modules nft_ct, nft_fib_ipv4, nft_masq, nft_numgen and nft_reject_ipv4 (on WSL2, run `+
		`"wsl --update")`)
}
