package cli

import (
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/operation/keyedit"
)

func newCertificatesDistrust(deps dependencies) *cobra.Command {
	k := &keyEdit{Edit: keyedit.Edit{Action: keyedit.Distrust},
		offered: []rotation.Name{rotation.Kubernetes, rotation.Etcd,
			rotation.FrontProxy, rotation.Kubelet, rotation.ServiceAccounts}}
	return k.command(deps, &cobra.Command{
		Use:   "distrust",
		Short: "Block the old key of a rotation in progress",
		Long: `Sets the "distrust" field of a key in the cluster file and shows the plan. Once you apply it, the
rotation in progress blocks the old key: certificates and tokens signed by that key stop working. No new key is
created.`,
		Example: "  kubewright certificates distrust --ca kubernetes\n" +
			"  kubewright certificates distrust --service-accounts --apply",
	})
}
