package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/converge"
	"github.com/kubewright/kubewright/internal/rotation"
)

func newCertificatesRotate(components Components) *cobra.Command {
	var distrust bool
	k := &keyEdit{offered: rotation.Names()}
	k.want = func(file v1alpha1.Authority, has converge.KeyStatus) (v1alpha1.Authority, []string, error) {
		want, notes := rotatedKey(file, has, distrust)
		return want, notes, nil
	}
	c := k.command(components, &cobra.Command{
		Use:   "rotate",
		Short: "Replace CAs, the service account key or the encryption key",
		Long: `Asks the control planes for the generation of a key, writes the next one into the cluster file, and shows
the plan. Until that is applied, running it again changes nothing.

"kubewright apply" rotates the key, and continues a rotation that was interrupted or waits for those who use the old
key. If that key was stolen, add --distrust-old.`,
		Example: "  kubewright certificates rotate --ca kubernetes\n" +
			"  kubewright certificates rotate --service-accounts --encryption --apply\n" +
			"  kubewright certificates rotate --all --distrust-old --apply --yes",
	})
	c.Flags().BoolVar(&k.all, "all", false, "all keys that the cluster has")
	c.Flags().BoolVar(&distrust, "distrust-old", false, "block the old keys without waiting for those who use them")
	return c
}

// rotatedKey counts from the cluster's generation, so that neither a stale file nor a second call misleads it.
func rotatedKey(file v1alpha1.Authority, has converge.KeyStatus, distrust bool) (v1alpha1.Authority, []string) {
	want := v1alpha1.Authority{Generation: max(file.Generation, has.Generation+1)}
	if distrust && has.Name != rotation.Encryption {
		want.Distrust = want.Generation - 1
	}
	var notes []string
	if has.Generation > 0 && has.Stage != rotation.Done {
		note := fmt.Sprintf("%s is being rotated to generation %d (%s).\n"+
			"  Another rotation, to %d, follows it. To finish only the first, set the\n"+
			"  generation back to %[2]d and apply.", has.Name.Title(), has.Generation, has.Stage, want.Generation)
		if has.Name != rotation.Encryption && has.Generation > 1 {
			note += " To have the first stop waiting:\n  kubewright certificates distrust " + has.Name.Flag()
		}
		notes = append(notes, note)
	}
	if file.Certificate != "" {
		notes = append(notes, fmt.Sprintf("%s is your own: %s has to hold the new one.", has.Name.Title(),
			file.Certificate))
	}
	return want, notes
}
