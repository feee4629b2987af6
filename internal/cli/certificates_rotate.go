package cli

import (
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/operation/keyedit"
)

func newCertificatesRotate(deps dependencies) *cobra.Command {
	k := &keyEdit{offered: rotation.Names(), Edit: keyedit.Edit{Action: keyedit.Rotate}}
	c := k.command(deps, &cobra.Command{
		Use:   "rotate",
		Short: "Replace CAs, the service account key or the encryption key",
		Long: `Reads the current generation of a key from the control plane nodes, writes the next generation to the
cluster file, and shows the plan. Until you apply the plan, running this command again changes nothing.

"kubewright apply" performs the rotation. It also resumes a rotation that was interrupted or is waiting for clients
to stop using the old key. If the old key was stolen, add --distrust-old, which also replaces the cluster's
backup key.`,
		Example: "  kubewright certificates rotate --ca kubernetes\n" +
			"  kubewright certificates rotate --service-accounts --encryption --apply\n" +
			"  kubewright certificates rotate --all --distrust-old --apply --yes",
	})

	c.Flags().BoolVar(&k.All, "all", false, "rotate all of the cluster's keys")
	c.Flags().BoolVar(&k.DistrustOld, "distrust-old", false,
		"block the old keys without waiting for clients to stop using them")
	return c
}
