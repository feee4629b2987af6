package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/config/draft"
	"github.com/kubewright/kubewright/internal/config/importer"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// importFlags holds the flags of "kubewright import".
type importFlags struct {
	// source holds --format, --name and --user. The other fields are set when the command runs.
	source                 importer.Input
	running                runningImport
	output, out            string
	controlPlanes, workers []string
}

func newImport(deps dependencies) *cobra.Command {
	flags := &importFlags{running: runningImport{connection: clusterFlags{deps: deps}}}
	c := &cobra.Command{
		Use:   "import SOURCE [FILE]",
		Short: "Convert another installer's file, or a running cluster",
		Long: `Converts an RKE cluster.yml, a kubeadm configuration, a k0sctl.yaml, a kubespray inventory or a
KubeKey config-sample.yaml to a cluster file (default cluster.yaml). Each key in SOURCE is either converted, or
reported with its line number and the reason. Secrets are never copied.

Converting a file connects to no host and does not adopt a running cluster: "kubewright apply" builds a new cluster,
so check whether the hosts still run the old one.

With --running instead of SOURCE, import reads a running kubeadm cluster over SSH without changing it, and writes the
cluster file for "kubewright adopt". It lists every obstacle to the adoption, and exits with 1 if there is one. It
reaches the other nodes at their internal addresses, unless --control-plane or --worker gives NODE=ADDRESS.

For an inventory, the group_vars and host_vars directories next to it are also read. A kubeadm or k0s configuration
does not list all hosts, so pass them with --control-plane and --worker.

An existing file is never overwritten. Use - for standard input or standard output. Exits with 1 if the file was
written but does not yet pass "kubewright validate".

The JSON output has "content", "notes", "problems" and "keys"; with --running, "file", "content" and "findings".`,
		Example: "  kubewright import cluster.yml\n" +
			"  kubewright import inventory/prod/hosts.ini prod.yaml --name prod\n" +
			"  kubewright import kubeadm.yaml --control-plane 192.0.2.11 --worker 192.0.2.21\n" +
			"  kubewright import --running admin@192.0.2.11\n" +
			"  kubewright import k0sctl.yaml - --output json",
		Args: flags.checkArgs,
		RunE: flags.run,
	}

	f := c.Flags()
	f.StringVar(&flags.out, "out", "", "cluster file to write, as an alternative to FILE")
	f.StringVar(&flags.source.Format, "format", "", strings.Join(importer.Formats(), ", ")+" (default: detected)")
	f.StringVar(&flags.source.Name, "name", "", "cluster name (default: from the source)")
	f.StringVar(&flags.source.User, "user", "", "SSH user (default: from the source)")
	f.StringSliceVar(&flags.controlPlanes, "control-plane", nil,
		"for kubeadm and k0s: control plane hosts, as [NAME=][USER@]ADDRESS[:PORT]")
	f.StringSliceVar(&flags.workers, "worker", nil,
		"for kubeadm and k0s: worker hosts, in the same form as --control-plane")
	f.StringVarP(&flags.output, "output", "o", "text", "format of the report: text or json")
	f.StringVar(&flags.running.host, "running", "",
		"control plane node of a running kubeadm cluster, as [USER@]ADDRESS[:PORT] (experimental)")
	f.StringVar(&flags.running.key, "key", "",
		"with --running: SSH private key file (default: from ~/.ssh/config and ssh-agent)")
	flags.running.connection.addHosts(c)

	// Registering the completion cannot fail, because the flag exists.
	completeFlag(c, "format", importer.Formats()...)
	return c
}

func (flags *importFlags) checkArgs(c *cobra.Command, args []string) error {
	if flags.running.host != "" && len(args) > 1 {
		return errors.New("--running replaces SOURCE; give only the cluster file to write")
	}
	args = flags.running.withSource(args)
	if len(args) == 0 {
		return errors.New("missing SOURCE, the file to convert; --out is the cluster file to write")
	}
	if len(args) > 1 && flags.out != "" {
		return fmt.Errorf("two cluster files given (%s and --out %s); specify only one", args[1], flags.out)
	}
	return cobra.MaximumNArgs(2)(c, args)
}

// run converts the source file, or surveys a running cluster, and writes the cluster file and a report.
func (flags *importFlags) run(c *cobra.Command, args []string) error {
	if err := cmdline.CheckOutput(flags.output); err != nil {
		return err
	}
	asJSON := flags.output == "json"
	in, err := flags.importerInput(args)
	if err != nil {
		return err
	}

	if flags.running.host != "" {
		return flags.running.run(c, in, asJSON)
	}
	if err := readSource(c, &in); err != nil {
		return cmdline.Usage(err)
	}
	converted, err := importer.Convert(in)
	if err != nil {
		return cmdline.Usage(err)
	}
	return deliverImport(c, converted, asJSON)
}

// importerInput returns the importer's input for the flags and arguments, without the content of the source.
func (flags *importFlags) importerInput(args []string) (in importer.Input, err error) {
	args = flags.running.withSource(args) // from here on, the arguments are SOURCE [FILE], even with --running
	in = flags.source
	in.File = args[0]
	in.Output = cmp.Or(flags.out, clusterFile)
	if len(args) > 1 {
		in.Output = args[1]
	}

	in.ControlPlanes, err = importedHosts("--control-plane", flags.controlPlanes)
	if err != nil {
		return in, cmdline.Usage(err)
	}
	in.Workers, err = importedHosts("--worker", flags.workers)
	if err != nil {
		return in, cmdline.Usage(err)
	}

	releases, err := build.Releases(defaultDistro())
	if err != nil {
		return in, err
	}
	for _, r := range releases {
		in.Versions = append(in.Versions, r.Published())
	}
	return in, nil
}

// importedHosts parses the hosts given with a flag. The syntax is the same as for "kubewright init", without address
// ranges.
func importedHosts(flag string, arguments []string) (hosts []draft.Host, err error) {
	for _, argument := range arguments {
		h, err := draft.ParseHost(argument)
		if err == nil && strings.Contains(h.Address, "[") {
			err = errors.New("import does not support ranges; list each address")
		}
		if err != nil {
			return nil, fmt.Errorf("%s %q: %w", flag, argument, err)
		}
		hosts = append(hosts, h)
	}
	return hosts, nil
}

// readSource reads in.File into in.Content. It stops one byte past the size limit, which is enough to detect an
// oversized file. Unless it reads standard input, it sets in.Beside to the file's directory, where an inventory has its
// group_vars and host_vars.
func readSource(c *cobra.Command, in *importer.Input) (err error) {
	source := c.InOrStdin()
	if in.File != "-" {
		file, err := os.Open(in.File)
		if err != nil {
			return err
		}
		defer file.Close()
		if info, err := file.Stat(); err == nil && info.IsDir() {
			return errors.New(in.File + " is a directory; specify the inventory file in it, such as " +
				"inventory.ini or hosts.yaml")
		}
		source = file
		in.Beside = os.DirFS(filepath.Dir(in.File))
	}
	in.Content, err = io.ReadAll(io.LimitReader(source, importer.MaxBytes+1))
	return err
}

// deliverImport writes the cluster file and prints the report. If the file goes to standard output, a text report goes
// to standard error.
func deliverImport(c *cobra.Command, converted *importer.Report, asJSON bool) (err error) {
	if converted.File == "-" {
		printVerbatim(c)
	}

	reportOut := c.OutOrStdout()
	switch {
	case converted.File != "-":
		err = writeNew(converted.File, []byte(converted.Content))
	case asJSON: // the JSON report below includes the content
	default:
		_, err = io.WriteString(reportOut, converted.Content)
		reportOut = c.ErrOrStderr()
	}
	if err != nil {
		return err
	}

	if asJSON {
		err = report.JSON(reportOut, converted)
	} else {
		_, err = fmt.Fprintf(reportOut, "%s%s: %s of %s carried over, %d not, %d not needed.\n\n%s\n",
			converted.Summary(),
			converted.File, words.Count(converted.Count(importer.Carried), "key"), converted.Source,
			converted.Count(importer.NotCarried), converted.Count(importer.NotNeeded),
			ui.Reflow("Warning: "+converted.Warning, helpColumns))
	}
	if err != nil {
		return err
	}
	if len(converted.Problems) == 0 {
		return nil
	}

	for _, p := range converted.Problems {
		fmt.Fprintln(c.ErrOrStderr(), p)
	}
	return errors.New("the cluster file was written but is incomplete; fix the errors above, then run " +
		"\"kubewright validate\"")
}
