package cli

import (
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/operation/keyedit"
)

func newCertificatesForget(deps dependencies) *cobra.Command {
	k := &keyEdit{Edit: keyedit.Edit{Action: keyedit.Forget},
		offered: []rotation.Name{rotation.Kubernetes, rotation.FrontProxy}}
	return k.command(deps, &cobra.Command{
		Use:   "forget",
		Short: "Stop serving the cross-certificate of a rotated CA",
		Long: `Sets the "forget" field of a CA in the cluster file and shows the plan. Once you apply it, API
servers stop sending the cross-certificate, so clients that trust only an old CA can no longer verify them.`,
		Example: "  kubewright certificates forget --ca kubernetes --apply",
	})
}
