package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/importer"
)

func newImport() *cobra.Command {
	var in importer.Input
	var output string
	c := &cobra.Command{
		Use:   "import SOURCE [FILE]",
		Short: "Convert a file of RKE, kubeadm, k0sctl or kubespray",
		Long: `Converts RKE's cluster.yml, a kubeadm configuration, k0sctl.yaml or a kubespray
inventory to a cluster file, cluster.yaml by default. Each key of the source is
carried over, or named with its line and the reason. Secrets are never copied.

It converts a file. It connects to no host and does not adopt a running cluster:
"kubewright apply" builds a new one, and the hosts may still run the old one.

An inventory is read with group_vars and host_vars beside it. A kubeadm
configuration names few hosts: give them with --control-plane and --worker.

An existing file is never overwritten. - is standard input or standard output.
Exits with 1 if the file is written but does not pass "kubewright validate" yet.`,
		Example: "  kubewright import cluster.yml\n  kubewright import inventory/prod/hosts.ini prod.yaml --name prod\n" +
			"  kubewright import kubeadm.yaml --control-plane 192.0.2.11 --worker 192.0.2.21\n" +
			"  kubewright import k0sctl.yaml - --output json",
		Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			if output != "text" && output != "json" {
				return usageError{fmt.Errorf("--output %q: expected text or json", output)}
			}
			in.File, in.Output = args[0], append(args, clusterFile)[1]
			if err := readSource(c, &in); err != nil {
				return usageError{err}
			}
			releases, err := build.Releases(defaultDistro())
			if err != nil {
				return err
			}
			for _, r := range releases {
				in.Versions = append(in.Versions, r.Kubernetes)
			}
			report, err := importer.Convert(in)
			if err != nil {
				return usageError{err}
			}
			return deliverImport(c, report, output == "json")
		},
	}
	f := c.Flags()
	f.StringVar(&in.Format, "format", "", strings.Join(importer.Formats(), ", ")+"; detected by default")
	f.StringVar(&in.Name, "name", "", "name of the cluster, in place of the source's")
	f.StringVar(&in.User, "user", "", "user to log in as, in place of the source's")
	f.StringSliceVar(&in.ControlPlanes, "control-plane", nil, "for kubeadm: control planes, as address or name=address")
	f.StringSliceVar(&in.Workers, "worker", nil, "for kubeadm: workers, likewise")
	f.StringVarP(&output, "output", "o", "text", "text, or json: the report on standard output")
	_ = c.RegisterFlagCompletionFunc("format", offer(true, only(importer.Formats()...))) // the flag is there
	return c
}

// readSource reads no more than it takes to see that a source is too large.
func readSource(c *cobra.Command, in *importer.Input) (err error) {
	source := c.InOrStdin()
	if in.File != "-" {
		file, err := os.Open(in.File)
		if err != nil {
			return err
		}
		defer file.Close()
		if info, err := file.Stat(); err == nil && info.IsDir() {
			return errors.New(in.File + " is a directory; name the inventory in it, such as inventory.ini or hosts.yaml")
		}
		source, in.Beside = file, os.DirFS(filepath.Dir(in.File))
	}
	in.Content, err = io.ReadAll(io.LimitReader(source, importer.MaxBytes+1))
	return err
}

// deliverImport writes the cluster file and the report. If the file takes standard output, the report goes beside it.
func deliverImport(c *cobra.Command, r *importer.Report, asJSON bool) (err error) {
	out := c.OutOrStdout()
	if r.File != "-" {
		err = writeNew(r.File, []byte(r.Content))
	} else if !asJSON {
		_, err = io.WriteString(out, r.Content)
		out = c.ErrOrStderr()
	}
	if err != nil {
		return err
	}
	if asJSON {
		err = writeJSON(out, r)
	} else {
		_, err = fmt.Fprintf(out, "%s%s: %s of %s carried over, %d not, %d not needed.\n\n%s\n", r.Summary(), r.File,
			count(r.Count(importer.Carried), "key"), r.Source, r.Count(importer.NotCarried),
			r.Count(importer.NotNeeded), folded("Warning: "+r.Warning, helpColumns))
	}
	if err != nil || len(r.Problems) == 0 {
		return err
	}
	for _, p := range r.Problems {
		fmt.Fprintln(c.ErrOrStderr(), p)
	}
	return errors.New("the cluster file is written but incomplete; fix the above, then run \"kubewright validate\"")
}
