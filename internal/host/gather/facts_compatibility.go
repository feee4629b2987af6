package gather

import (
	"context"
	"fmt"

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
	nft, _ := g.env.Output(ctx, facts.Nft, "--version")
	_, _ = fmt.Sscanf(nft, "nftables %s", &f.NftVersion)
	if semver.Compare(f.NftVersion, "v1.0.6") > 0 { // newer than the bundle's
		o, _ := g.env.Exec.Run(ctx, resource.Command{Name: facts.ToolsDir + "/nft", Args: []string{"list", "tables"}})
		f.NftCrashes = o.Code == 128+int(unix.SIGSEGV)
	}
}
