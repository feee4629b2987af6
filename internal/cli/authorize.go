package cli

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/prompt"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// authorizeConcurrency is the number of hosts that are processed in parallel.
const authorizeConcurrency = 32

func newAuthorize() *cobra.Command {
	var f clusterFlags
	var passwordCommand string
	c := &cobra.Command{
		Use:   "authorize [FILE]",
		Short: "Install your SSH key on hosts, using a password",
		Long: `Tries your SSH keys on each host and bastion in the cluster file (default cluster.yaml). If a host
accepts none of them, it logs in with a password, adds your public key to ~/.ssh/authorized_keys, and verifies that
the key works. Other hosts are not changed.

The installed key is ssh.key from the cluster file, or else the first key found in ~/.ssh/config, ~/.ssh/id_* or
ssh-agent.

A password is sent only after the host key is verified. A password that you type is reused for other hosts with the
same user. If a host rejects it, you are asked again.

Exits with 1 if any host still accepts no key.`,
		Example: `  kubewright authorize
  kubewright authorize --password-command 'pass show hosts/$KUBEWRIGHT_HOST'`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := cmdline.CheckOutput(f.output); err != nil {
				return err
			}

			in, err := readInput(c, args, clusterFileOnly)
			if err != nil {
				return err
			}
			spec, err := v1alpha1.Parse(in.name, in.content)
			if err != nil {
				return err
			}

			results, err := authorize(c, spec.Hosts, in.dir, f.acceptNewHostKeys, passwordCommand)
			if err != nil {
				return err
			}
			failed := slices.ContainsFunc(results, func(a report.Authorization) bool { return a.Error != "" })
			return f.printResult(c, map[string]any{"hosts": results}, !failed, func(w io.Writer) error {
				for _, a := range results {
					fmt.Fprintln(w, a)
				}
				return nil
			})
		},
	}

	f.addOutput(c, outputShorthand)
	f.addAcceptNewHostKeys(c)
	c.Flags().StringVar(&passwordCommand, "password-command", "",
		"shell command that prints the password of $KUBEWRIGHT_USER on $KUBEWRIGHT_HOST (default: prompt)")
	return c
}

// authorize installs the user's SSH key on the hosts that accept none, in parallel, and returns one result for each
// host. A host's failure is part of its result and does not stop the others. dir is the cluster file's directory.
func authorize(c *cobra.Command, hosts []v1alpha1.Host, dir string, acceptNewHostKeys bool,
	passwordCommand string) ([]report.Authorization, error) {
	const jsonLines = false // standard error shows text, whatever the format of the result
	view := ui.New(c.ErrOrStderr(), jsonLines)
	defer view.Close()

	prompter := prompt.New(consoleOf(c), view)
	dialer, err := prompter.Dialer(c.Context(), dir, acceptNewHostKeys, func(m string) {
		view.Event(event.Event{Time: time.Now(), Kind: event.Note, Message: m})
	})
	if err != nil {
		return nil, err
	}
	defer dialer.Close()

	passwords := prompter.Passwords(passwordCommand)
	results := make([]report.Authorization, len(hosts))
	var group errgroup.Group
	group.SetLimit(authorizeConcurrency)
	for i, h := range hosts {
		group.Go(func() error {
			key, err := dialer.Authorize(c.Context(), fleet.SSHTarget(h), passwords)
			results[i] = report.Authorization{Host: h.Name, Installed: key}
			if err != nil {
				results[i].Error = err.Error()
			}
			return c.Context().Err()
		})
	}
	return results, group.Wait()
}
