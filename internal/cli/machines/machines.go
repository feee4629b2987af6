// Package machines implements the "kubewright machines" commands, with one file for each command. They manage local
// test machines, which need Linux.
package machines

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// setFlags holds the flags shared by all machines commands.
type setFlags struct {
	set, cacheDir, output string
}

// NewCommand returns the machines command with its subcommands.
func NewCommand() *cobra.Command {
	f := &setFlags{}
	c := &cobra.Command{
		Use:   "machines",
		Short: "Manage local test machines",
		Long: `Local test machines are systemd-nspawn containers on this computer that behave like fresh servers.
Each has its own systemd, sshd, network, resource limits and disk. Besides root, there are two users: admin
(passwordless sudo) and ops (sudo with the password "ops"). The machines have no Kubernetes software installed, and
can reach only each other and this computer.

Machines are grouped into sets, so that several users can share one computer. The default set is named after your
login name, even under sudo. Each set gets its own address range from 198.18.0.0/15 and, with
IPv6, from fd6b:198::/32.

These commands require root and a few Debian packages. "kubewright machines up" reports any that are missing.`,
		Example: `  kubewright machines up --count 5          # create five machines, m1 to m5
  kubewright machines ssh m1                # open a root shell on m1
  kubewright machines cut m1 m2             # block traffic between m1 and m2
  kubewright machines kill m3               # simulate a power failure
  kubewright machines start m3              # start it again, with its disk
  kubewright machines reset --all           # wipe all machines
  kubewright machines down --all            # remove all but the cached image`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
		PersistentPreRunE: func(c *cobra.Command, _ []string) error {
			if err := cmdline.CheckOutput(f.output); err != nil {
				return err
			}
			if _, err := f.open(c); err != nil { // report an invalid --set before asking for root
				return err
			}
			if os.Geteuid() != 0 {
				return errors.New("local test machines require root: run the command with sudo")
			}
			return nil
		},
	}

	p := c.PersistentFlags()
	p.StringVar(&f.set, "set", DefaultSet(), "name of the machine set")
	p.StringVar(&f.cacheDir, "cache-dir", machines.DefaultCacheDir,
		"cache directory for the root file system of new machines")
	p.StringVarP(&f.output, "output", "o", "text", "output format: text or json")
	c.AddCommand(newUp(f), newList(f), newSSH(f), newStart(f), newStop(f),
		newRestart(f), newKill(f),
		newReset(f), newDown(f), newCut(f), newHeal(f), newLimit(f),
		newSupervise(f), newBoot())
	return c
}

// DefaultSet returns the default name for a set of local test machines: the current user's name, converted to a valid
// set name.
func DefaultSet() string {
	name := os.Getenv("SUDO_USER")
	if u, err := user.Current(); name == "" && err == nil {
		name = u.Username
	}
	name = regexp.MustCompile(`[^a-z0-9]+`).ReplaceAllString(strings.ToLower(name), "-")
	name = strings.TrimLeft(strings.Trim(name, "-"), "0123456789-")
	if name == "" {
		return "default"
	}
	return strings.TrimRight(name[:min(len(name), 32)], "-")
}

// setFlag returns the --set argument to append to a suggested command, or "" for the default set of test machines.
func (f *setFlags) setFlag() string {
	if f.set == DefaultSet() {
		return ""
	}
	return " --set " + f.set
}

// open opens the machine set selected by the flags.
func (f *setFlags) open(c *cobra.Command) (Set, error) {
	return OpenSet(c, f.set, f.cacheDir)
}

// OpenSet opens a machine set for a command. Progress messages go to standard error, prefixed with the elapsed time.
func OpenSet(c *cobra.Command, name, cacheDir string) (Set, error) {
	return openSet(machines.Config{Name: name, CacheDir: cacheDir, Progress: progress(c.ErrOrStderr())})
}

func progress(w io.Writer) func(machine, message string) {
	start := time.Now()
	var mu sync.Mutex
	return func(machine, message string) {
		mu.Lock()
		defer mu.Unlock()
		if machine != "" {
			machine += ": "
		}
		fmt.Fprintf(w, "%6.1fs  %s%s\n", time.Since(start).Seconds(), machine, message)
	}
}

// run opens the set of test machines and passes it to the callback. With JSON output, it then prints the machines.
func (f *setFlags) run(c *cobra.Command, do func(Set) error) error {
	set, err := f.open(c)
	if err != nil {
		return err
	}
	defer set.Close()
	if err := do(set); err != nil {
		return err
	}
	if f.output == "json" {
		return f.show(c, set)
	}
	return nil
}

// show prints the status of each test machine in a set.
func (f *setFlags) show(c *cobra.Command, set Set) error {
	list, err := set.List()
	if err != nil {
		return err
	}
	if f.output == "json" {
		if list == nil {
			list = []machines.Status{} // prints as [], not as null
		}
		return report.JSON(c.OutOrStdout(), struct {
			Set        string            `json:"set"`
			SSHConfig  string            `json:"sshConfig"`
			KnownHosts string            `json:"knownHosts"`
			Identity   string            `json:"identityFile"`
			Machines   []machines.Status `json:"machines"`
		}{Set: set.Name(), SSHConfig: set.SSHConfig(), KnownHosts: set.KnownHosts(), Identity: set.IdentityFile(),
			Machines: list})
	}

	if len(list) == 0 {
		fmt.Fprintf(c.OutOrStdout(), "No machines in set %s.\n", set.Name())
		return nil
	}
	return table(c.OutOrStdout(), list)
}

// namesOrAll makes a command require either machine names or --all.
func namesOrAll(c *cobra.Command) {
	c.Flags().Bool("all", false, "select all machines in the set")
	c.Args = func(c *cobra.Command, args []string) error {
		all, err := c.Flags().GetBool("all")
		if err != nil {
			return err
		}
		switch {
		case all && len(args) > 0:
			return fmt.Errorf("machine names and --all cannot be used together")
		case !all && len(args) == 0:
			return fmt.Errorf("specify machine names or --all")
		}
		return nil
	}
}
