package machines

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/machines"
)

func newSSH(f *setFlags) *cobra.Command {
	var login string
	c := &cobra.Command{
		Use:   "ssh NAME [-- COMMAND…]",
		Short: "Open a shell on a machine, or run a command there",
		Long: `Runs ssh with the set's private key and known host keys. Exits with the exit code of the command, or
with 255 if ssh fails.

To use ssh or scp directly, pass -F with the SSH configuration file that "kubewright machines up" prints.`,
		Example: "  kubewright machines ssh m1\n  kubewright machines ssh m1 -- uname -a\n" +
			"  kubewright machines ssh --login ops m2",
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			name := args[0]
			args, err := flagsAfterName(c.Flags(), args[1:])
			if errors.Is(err, pflag.ErrHelp) {
				return c.Help()
			} else if err != nil {
				return cmdline.Usage(err)
			}

			set, err := f.open(c)
			if err != nil {
				return err
			}
			defer set.Close()

			list, err := set.List()
			if err != nil {
				return err
			}
			i := slices.IndexFunc(list, func(m machines.Status) bool { return m.Name == name })
			switch {
			case i < 0:
				return fmt.Errorf("set %s has no machine %s; to list its machines, run: kubewright machines list%s",
					set.Name(), name, f.setFlag())
			case list[i].State != machines.Running:
				return fmt.Errorf("machine %s is %s; to start it, run: kubewright machines start %s%s", name,
					list[i].State, name, f.setFlag())
			}

			// Do not use the command's context: Ctrl-C is meant for ssh, which forwards it to the machine.
			ssh := exec.Command("ssh", append([]string{"-F", set.SSHConfig(), "-l", login, name}, args...)...)
			cmdline.Attach(ssh, c)
			err = ssh.Run()
			if exit, ok := errors.AsType[*exec.ExitError](err); ok {
				return cmdline.ExitError{Code: exit.ExitCode()}
			}
			return err
		},
	}

	c.Flags().StringVarP(&login, "login", "l", "root", "log in as root, admin or ops")
	c.Flags().SetInterspersed(false) // the remote command has flags of its own
	return c
}

// flagsAfterName parses Kubewright's flags after the machine name, and returns the remaining arguments. Options for ssh
// can appear there too, but none of them starts with two dashes.
func flagsAfterName(flags *pflag.FlagSet, args []string) (rest []string, err error) {
	for len(args) > 0 && strings.HasPrefix(args[0], "--") && args[0] != "--" {
		n := 1
		if !strings.Contains(args[0], "=") {
			n = min(2, len(args)) // every flag takes a value
		}
		if err := flags.Parse(args[:n]); err != nil {
			return nil, err
		}
		args = args[n:]
	}
	return args, nil
}
