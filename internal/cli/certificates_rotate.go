package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

func newCertificatesRotate(deps dependencies) *cobra.Command {
	var distrust bool
	k := &keyEdit{offered: rotation.Names()}
	k.want = func(file v1alpha1.Authority, has status.KeyStatus) (v1alpha1.Authority, []string, error) {
		want, notes := rotatedKey(file, has, distrust)
		return want, notes, nil
	}
	c := k.command(deps, &cobra.Command{
		Use:   "rotate",
		Short: "Replace CAs, the service account key or the encryption key",
		Long: `Reads the current generation of a key from the control plane nodes, writes the next generation to the
cluster file, and shows the plan. Until you apply the plan, running this command again changes nothing.

"kubewright apply" performs the rotation. It also resumes a rotation that was interrupted or is waiting for clients
to stop using the old key. If the old key was stolen, add --distrust-old.`,
		Example: "  kubewright certificates rotate --ca kubernetes\n" +
			"  kubewright certificates rotate --service-accounts --encryption --apply\n" +
			"  kubewright certificates rotate --all --distrust-old --apply --yes",
	})
	c.Flags().BoolVar(&k.all, "all", false, "rotate all of the cluster's keys")
	c.Flags().BoolVar(&distrust, "distrust-old", false,
		"block the old keys without waiting for clients to stop using them")
	return c
}

// rotatedKey returns the cluster file settings that rotate a key, and notes for the user. It increments the key's
// generation number as found in the cluster, not in the file, so a stale file or a repeated command gives the same
// result.
func rotatedKey(file v1alpha1.Authority, has status.KeyStatus, distrust bool) (v1alpha1.Authority, []string) {
	want := v1alpha1.Authority{Generation: max(file.Generation, has.Generation+1)}
	if distrust && has.Name != rotation.Encryption {
		want.Distrust = want.Generation - 1
	}
	var notes []string
	if has.Generation > 0 && has.Stage != rotation.Done {
		note := fmt.Sprintf("%s is being rotated to generation %d (%s).\n  A second rotation, to %d, will follow. "+
			"To finish only the first, set the\n  generation back to %[2]d and apply.", has.Name.Title(),
			has.Generation, has.Stage, want.Generation)
		if has.Name != rotation.Encryption && has.Generation > 1 {
			note += " To finish the first without waiting:\n  kubewright certificates distrust " + has.Name.Flag()
		}
		notes = append(notes, note)
	}
	if file.Certificate != "" {
		notes = append(notes, fmt.Sprintf("%s is supplied by you: put the new certificate in %s.", has.Name.Title(),
			file.Certificate))
	}
	return want, notes
}
