package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/config/clusterfile"
	"github.com/kubewright/kubewright/internal/config/draft"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/operation/namedfiles"
)

// recoverFlags holds the flags that only "kubewright recover-config" has.
type recoverFlags struct {
	from, key, out string
	lastHealthy    bool
	revision       int // 0 without --revision
}

func newRecoverConfig(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps}
	flags := &recoverFlags{}
	c := &cobra.Command{
		Use:   "recover-config [FILE]",
		Short: "Restore cluster.yaml from a control plane node",
		Long: `Recovers the most recently applied cluster file, exactly as it was, including comments. Every apply
stores a copy on the control plane nodes, so SSH access to one of them (--from) is enough. An existing file is never
overwritten, and no configuration is changed on the host. Afterwards, run "kubewright plan" to verify that the
cluster matches the file.

Included files are recovered too. If one of them has other content here, or is outside this directory, all are kept
inside the recovered file, which you can apply as it is.

Other files that the cluster file names are not recovered, such as keys, registry CAs and passwords, and user-supplied
files. Each missing file is listed, along with any place on the hosts that has its content. Paths are relative to
the cluster file.

With --last-healthy, it prints the cluster file from the last run that left the cluster healthy.
With --revision, it prints the file of a revision that "kubewright history" lists. For both, the hosts
are read from the local cluster file (default cluster.yaml), unless you pass --from. To write the result to a new
file, pass --out.`,
		Example: `  kubewright recover-config --from admin@192.0.2.11
  kubewright recover-config --from root@cp2.example.com:2222 \
    --key ~/.ssh/rescue --out prod.yaml
  kubewright recover-config --last-healthy --out last-healthy.yaml
  kubewright recover-config --revision 7 --out revision-7.yaml`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return flags.run(c, f, args) },
	}

	c.Flags().StringVar(&flags.from, "from", "", "control plane node to read from, as [USER@]HOST[:PORT]")
	c.Flags().StringVar(&flags.key, "key", "",
		"SSH private key file; not written to the recovered file (default: from ~/.ssh/config and ssh-agent)")
	c.Flags().StringVarP(&flags.out, "out", "o", clusterFile, "file to write, or - for standard output")
	c.Flags().BoolVar(&flags.lastHealthy, "last-healthy", false,
		"recover the last cluster file that left the cluster healthy; prints it unless --out is given")
	c.Flags().IntVar(&flags.revision, "revision", 0,
		"recover the cluster file of this revision; prints it unless --out is given")
	f.addHosts(c)
	return c
}

// run reads the stored cluster file from the control plane and writes it to a new file or to standard output.
func (flags *recoverFlags) run(c *cobra.Command, f *clusterFlags, args []string) error {
	if err := flags.check(c, args); err != nil {
		return err
	}
	out := flags.out
	if flags.selectsEarlierFile() && !c.Flags().Changed("out") {
		out = "-" // Print to standard output, because the default path holds the faulty cluster file.
	}

	in, host, err := recoverySource(c, args, flags.from, flags.key)
	if err != nil {
		return err
	}
	if _, err := os.Lstat(out); out != "-" && err == nil {
		return fileExistsError(out) // fail before connecting to the host
	}

	f.onlyControlPlanes = host == "" // without --from, the local cluster file lists all hosts
	session, err := f.open(c, in, "recover the file of")
	if err != nil {
		return err
	}
	defer session.Close()

	stored, err := flags.readStored(c, session, host)
	if err != nil {
		return err
	}
	session.Close() // end the progress display before printing
	return writeRecovered(c, stored, out, flags.lastHealthy)
}

// selectsEarlierFile reports whether a flag selects another file than the one that was applied last.
func (flags *recoverFlags) selectsEarlierFile() bool { return flags.lastHealthy || flags.revision != 0 }

// check returns a usage error if the flags and arguments do not fit together.
func (flags *recoverFlags) check(c *cobra.Command, args []string) error {
	if err := checkRevisionFlags(c, "revision"); err != nil {
		return err
	}

	switch {
	case flags.lastHealthy && flags.revision != 0:
		return cmdline.Usagef("specify either --last-healthy or --revision")
	case flags.from == "" && !flags.selectsEarlierFile():
		return cmdline.Usagef("specify a reachable control plane node with --from [USER@]HOST[:PORT]")
	case flags.from != "" && len(args) > 0:
		return cmdline.Usagef("a cluster file can be given only with --last-healthy or --revision, and without --from")
	}
	return nil
}

// readStored reads the cluster file that the flags select. By default, that is the one last applied to host.
func (flags *recoverFlags) readStored(c *cobra.Command, session *clusterSession,
	host string) (operation.StoredConfig, error) {
	switch {
	case flags.revision != 0:
		history, err := readHistory(c, session)
		if err != nil {
			return operation.StoredConfig{}, err
		}
		return history.File(c.Context(), flags.revision)
	case flags.lastHealthy:
		return operation.LastHealthy(c.Context(), session.Session)
	default:
		const lastHealthy = false
		return operation.ReadStoredConfig(c.Context(), session.Session, host, lastHealthy)
	}
}

// recoverySource returns a cluster file that lists the hosts to query. With --from, it generates a file with only that
// host, and also returns the host's name. Otherwise, it returns the user's file and an empty name.
func recoverySource(c *cobra.Command, args []string, from, key string) (in input, host string, err error) {
	if from == "" {
		in, err = readInput(c, args, clusterFileOnly)
		return in, "", err
	}
	host, text, err := singleHostFile(from, key)
	if err != nil {
		return in, "", cmdline.Usagef("--from %q: %w", from, err)
	}
	return input{name: "--from", content: []byte(text)}, host, nil
}

// singleHostFile generates a cluster file that contains only the host given with --from. It also returns the host's
// name in that file. The argument key is the path of the SSH private key, or empty for the default.
func singleHostFile(from, key string) (host, text string, err error) {
	h, err := draft.ParseHost(from)
	if err != nil {
		return "", "", fmt.Errorf("%w; expected [USER@]HOST[:PORT]", err)
	}
	if h.Name != "" {
		return "", "", errors.New("expected [USER@]HOST[:PORT]")
	}

	h.Name = h.Address
	if !draft.IsName(h.Name) {
		h.Name = "control-plane" // Use a fixed name, because an IPv6 address is not a valid host name.
	}
	if text, err = draft.File(draft.Input{Name: "cluster", Key: key, Hosts: []draft.Host{h}}); err != nil {
		return "", "", errors.New("expected [USER@]HOST[:PORT], where HOST is an IP address or a DNS name")
	}
	return h.Name, text, nil
}

// writeRecovered writes the recovered cluster file to out, or to standard output for "-", and prints warnings and the
// next step. lastHealthy reports whether --last-healthy selected the file.
func writeRecovered(c *cobra.Command, stored operation.StoredConfig, out string, lastHealthy bool) error {
	if out == "-" {
		if _, err := redact.Verbatim(c.OutOrStdout()).Write(stored.File); err != nil {
			return err
		}
	} else if err := writeParts(c, out, stored.File); err != nil {
		return err
	}

	hideSecretsOf(c, stored.File)
	spec, err := v1alpha1.Parse(out, stored.File)
	if err != nil {
		return fmt.Errorf(
			"the file was recovered, but this version of Kubewright cannot parse it:\n%w", err)
	}
	if err := warnAboutRecovered(c.ErrOrStderr(), spec, stored, filepath.Dir(out)); err != nil {
		return err
	}
	if out == "-" {
		return nil
	}

	origin := "as last applied"
	if lastHealthy {
		origin = "last healthy at " + stored.Written.UTC().Format("2006-01-02 15:04 UTC")
	} else if stored.Revision != 0 {
		origin = fmt.Sprint("revision ", stored.Revision)
	}
	_, err = fmt.Fprintf(c.OutOrStdout(),
		"%s: cluster %s, %s, %s. To compare it with the cluster, run:\n\n  kubewright plan%s\n",
		out, spec.Name, words.Count(len(spec.Hosts), "host"), origin, fileArgument(out))
	return err
}

// warnAboutRecovered warns about hosts that differ from the recovered cluster file spec, about the commands that the
// file would run on this workstation, and about referenced files that are missing. Relative paths start at dir.
func warnAboutRecovered(out io.Writer, spec *v1alpha1.Cluster, stored operation.StoredConfig, dir string) error {
	var warnings []string
	if stored.Revision == 0 { // a file from the history has no inventory, and is expected to differ from the hosts
		warnings = operation.Differences(spec, stored.Inventory)
	}
	for _, field := range clusterfile.CommandFields(spec) { // a compromised host could have added a command
		warnings = append(warnings, field+" runs on this workstation; review it before you use the file")
	}

	for _, warning := range warnings {
		if _, err := fmt.Fprintf(out, "Warning: %s\n", warning); err != nil {
			return err
		}
	}

	for _, file := range namedfiles.All(spec) {
		if _, err := os.Stat(cluster.Resolve(dir, file.Path)); err == nil {
			continue
		}
		if _, err := fmt.Fprintf(out, "Warning: %s refers to %s, which is missing: %s\n", file.Field, file.Path,
			file.Lost); err != nil {
			return err
		}
	}
	return nil
}
