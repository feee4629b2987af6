package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/access"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newAccess(deps dependencies) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "access",
		Short: "List and revoke users' credentials",
		Long: `Lists and revokes the credentials that "kubewright kubeconfig" has issued. These commands do not wait for
a running apply.`,
		Example: "  kubewright access list\n  kubewright access revoke jane",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}

	c.PersistentFlags().StringVarP(&file, "file", "f", clusterFile, "cluster file")
	c.AddCommand(newAccessList(deps, &file), newAccessRevoke(deps, &file))
	return c
}

func newAccessList(deps dependencies, file *string) *cobra.Command {
	f := &clusterFlags{deps: deps, checksClusterName: true, skipsForeign: true, onlyControlPlanes: true}
	c := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the credentials that have not expired",
		Long: `Lists the credentials from "kubewright kubeconfig" that have not expired, oldest first. It changes
nothing, and works while the API is down. Each credential has one of these states:

  active     It works.
  revoked    Its role bindings are deleted.
  revoking   It still works, because a revocation has failed. Revoke it again.
  unbound    Its role bindings were deleted by other means. A restore can bring
             them back, unless you revoke it.
  rotated    The cluster no longer trusts the CA that signed it.
  unknown    The API is down.`,
		Example: `  kubewright access list
  kubewright access list -o json | jq -r '.[] | select(.revocable) | .user'`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			session, err := f.openFile(c, []string{*file}, "access list")
			if err != nil {
				return err
			}
			defer session.Close()

			list, err := operation.ListAccess(c.Context(), session.Session)
			if err != nil {
				return fmt.Errorf("cannot list the credentials: %w", err)
			}
			session.Close() // end the progress display before printing
			return f.printSuccess(c, list, func(out io.Writer) error { return report.Access(out, list) })
		},
	}

	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	return addWithWarnings(c)
}

func newAccessRevoke(deps dependencies, file *string) *cobra.Command {
	f := &clusterFlags{deps: deps, checksClusterName: true, skipsForeign: true, onlyControlPlanes: true}
	c := &cobra.Command{
		Use:   "revoke USER|ID",
		Short: "Revoke all credentials of a user, or one by its ID",
		Long: `Deletes the role bindings of a user's credentials, or of the credential with an ID from
"kubewright access list". New requests are refused at once, and a restore does not undo this.

It does not close open connections, such as a watch or "kubectl exec", and does not delete what the holder has
created, such as service account tokens.

The exit code is 1 if permissions remain: the user has a credential that was issued with --group, or is named in
another role binding.`,
		Example: "  kubewright access revoke jane\n  kubewright access revoke 3f9c2a7be01d4c58 -o json",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			session, err := f.openFile(c, []string{*file}, "access revoke")
			if err != nil {
				return err
			}
			defer session.Close()

			result, err := operation.RevokeAccess(c.Context(), session.Session, args[0])
			if errors.Is(err, operation.ErrNoCredential) {
				return fmt.Errorf("cannot revoke %q: %w; see \"kubewright access list\"", args[0], err)
			}
			if err != nil {
				return fmt.Errorf("revoking %q failed: %w", args[0], err)
			}
			if len(result.Revoked) > 0 {
				session.recordAction(c, history.CredentialRevoked,
					"access revoke "+strings.Join(lists.Map(result.Revoked, describeCredential), ", "))
			}

			session.Close() // end the progress display before printing
			return f.printResult(c, result, result.Complete(),
				func(out io.Writer) error { return report.Revocation(out, result) })
		},
	}

	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	return c
}

// describeCredential names a credential in the history.
func describeCredential(c access.Credential) string {
	return fmt.Sprintf("%s (%s, ID %s)", c.User, c.Rights(), c.ID)
}
