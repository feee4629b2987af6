package gather

import (
	"context"
	"fmt"
	"strings"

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
	stacks, _ := g.env.Kernel.Sysctl("kernel.apparmor_restrict_unprivileged_unconfined")
	f.AppArmorStacks = f.AppArmor && strings.TrimSpace(stacks) == "1"
	libc, _ := g.env.Output(ctx, "getconf", "GNU_LIBC_VERSION")
	_, _ = fmt.Sscanf(libc, "glibc %s", &f.Glibc)
	nft, _ := g.env.Output(ctx, facts.Nft, "--version")
	_, _ = fmt.Sscanf(nft, "nftables %s", &f.NftVersion)
	if semver.Compare(f.NftVersion, "v1.0.6") > 0 { // newer than the bundle's
		o, _ := g.env.Exec.Run(ctx, resource.Command{Name: facts.ToolsDir + "/nft", Args: []string{"list", "tables"}})
		f.NftCrashes = o.Code == 128+int(unix.SIGSEGV)
	}
}
