package gather

import (
	"context"
	"fmt"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/mod/semver"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// compatibility fills in the facts that decide whether a bundle's programs work on the host. It ignores errors, because
// these facts may stay unknown.
func (g *gatherer) compatibility(f *facts.Host) {
	ctx, cancel := context.WithTimeout(g.ctx, resource.AnswerTime)
	defer cancel()
	if f.Kubernetes.Calico != nil {
		// Calico creates this IP set on each IPv4 node.
		f.CalicoSetRevision = ipsetRevision("cali40this-host")
	}

	stacks := g.readConfigs("/proc/sys/kernel/apparmor_restrict_unprivileged_unconfined")
	f.AppArmorStacks = f.AppArmor && strings.TrimSpace(stacks) == "1"

	libc, _ := g.env.Output(ctx, "getconf", "GNU_LIBC_VERSION")
	_, _ = fmt.Sscanf(libc, "glibc %s", &f.Glibc)
	f.NoNftables = lacksNftables()
	nft, _ := g.env.Output(ctx, facts.Nft, "--version")
	_, _ = fmt.Sscanf(nft, "nftables %s", &f.NftVersion)
	// The bundle's nft may crash on rules that a newer nft on the host has written, so test whether it can list them.
	if semver.Compare(f.NftVersion, "v1.0.6") > 0 {
		output, _ := g.env.Exec.Run(ctx,
			resource.Command{Name: facts.ToolsDir + "/nft", Args: []string{"list", "tables"}})
		f.NftCrashes = output.Code == 128+int(unix.SIGSEGV) // a signal is reported as 128 plus its number
	}
}

// ipsetRevision returns the revision of an IP set's type, or 0 if it is unknown. It avoids netlink.IpsetList, which
// panics on some errors.
func ipsetRevision(name string) int {
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_IPSET<<8|nl.IPSET_CMD_HEADER, 0)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_INET})
	request.AddData(nl.NewRtAttr(nl.IPSET_ATTR_PROTOCOL, nl.Uint8Attr(nl.IPSET_PROTOCOL)))
	request.AddData(nl.NewRtAttr(nl.IPSET_ATTR_SETNAME, nl.ZeroTerminated(name)))
	replies, err := request.Execute(unix.NETLINK_NETFILTER, 0)
	if err != nil || len(replies) == 0 {
		return 0
	}

	attributes, _ := nl.ParseRouteAttr(replies[0][nl.SizeofNfgenmsg:])
	for _, a := range attributes {
		if a.Attr.Type == nl.IPSET_ATTR_REVISION {
			return int(a.Value[0])
		}
	}
	return 0
}
