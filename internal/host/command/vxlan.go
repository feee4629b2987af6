package command

import (
	"context"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/kubewright/kubewright/internal/host/vxlanpeers"
	"github.com/kubewright/kubewright/internal/resource"
)

// followVXLANPeers keeps the VXLAN filter's list of nodes current. The operand is the path of nft. The unit counts as
// started only once the list is written, so that a filter that is installed next drops no node.
func followVXLANPeers(ctx context.Context, operands []string) error {
	return withHost(func(env *resource.Env) error {
		follower := vxlanpeers.New(env, operands[0])
		if err := follower.Sync(ctx, time.Now()); err != nil {
			return err
		}
		if _, err := daemon.SdNotify(true /* unsetEnvironment */, daemon.SdNotifyReady); err != nil {
			return err
		}
		return follower.Run(ctx)
	})
}
