package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/config/draft"
	"github.com/kubewright/kubewright/internal/config/fromcluster"
	"github.com/kubewright/kubewright/internal/config/importer"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// runningImport holds the flags of "import --running".
type runningImport struct {
	host, key  string
	connection clusterFlags
}

// withSource returns the command's arguments with the host of --running, if any, in the place of SOURCE.
func (r *runningImport) withSource(args []string) []string {
	if r.host == "" {
		return args
	}
	return append([]string{r.host}, args...)
}

// run surveys a running kubeadm cluster, writes its cluster file and prints the findings. If a finding blocks the
// adoption, it still writes the file, and then returns an error.
func (r *runningImport) run(c *cobra.Command, in importer.Input, asJSON bool) error {
	if in.Output == "-" {
		return cmdline.Usagef("--running writes several files, so FILE cannot be standard output")
	}
	dir := filepath.Join(filepath.Dir(in.Output), fromcluster.AttachmentDir(in.Output))
	for _, name := range []string{in.Output, dir} {
		if _, err := os.Lstat(name); err == nil {
			return cmdline.Usagef("%s already exists; remove it, or choose another name for the cluster file", name)
		}
	}

	session, err := r.connect(c, in)
	if err != nil {
		return err
	}
	defer session.Close()

	// --control-plane and --worker give the SSH logins of nodes that are not reached at their internal addresses.
	options := fromcluster.Options{First: session.cluster.Hosts[0], Name: in.Name, File: in.Output,
		Versions: in.Versions}
	for _, h := range slices.Concat(in.ControlPlanes, in.Workers) {
		options.Logins = append(options.Logins,
			v1alpha1.Host{Name: h.Name, Address: h.Address, SSH: v1alpha1.SSH{User: h.User, Port: h.Port}})
	}

	result, err := fromcluster.Import(c.Context(), session.Fleet(), options)
	session.Close() // ends the progress display
	if err != nil {
		return err
	}
	if err := writeImported(result, dir); err != nil {
		return err
	}

	if asJSON {
		err = report.JSON(c.OutOrStdout(), result)
	} else {
		err = report.Obstacles(c.OutOrStdout(), result.Findings)
	}

	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(result.Findings, plan.Finding.Blocks):
		err = fmt.Errorf("%s was written, but the cluster cannot be adopted until its obstacles are removed", in.Output)
	case !asJSON:
		_, err = fmt.Fprintf(c.OutOrStdout(), "%s was written, and the cluster has no obstacles. Review the file, "+
			"and then run:\n\n  kubewright adopt%s\n", in.Output, fileArgument(in.Output))
	}
	return err
}

// connect opens a session with only the host of --running. A session needs a cluster file, so it generates one in
// memory.
func (r *runningImport) connect(c *cobra.Command, in importer.Input) (*clusterSession, error) {
	hosts, err := importedHosts("--running", []string{r.host})
	if err != nil {
		return nil, cmdline.Usage(err)
	}
	// The host needs a provisional name until the name of its Node is known. Use its address, if that is a valid name.
	hosts[0].Name = "first-host"
	if draft.IsName(hosts[0].Address) {
		hosts[0].Name = hosts[0].Address
	}

	provisional := draft.Input{Name: cmp.Or(in.Name, "kubernetes"), User: in.User, Key: r.key, Hosts: hosts}
	if r.key != "" && !strings.HasPrefix(r.key, "~/") { // the cluster file may be in another directory
		if provisional.Key, err = filepath.Abs(r.key); err != nil {
			return nil, err
		}
	}
	text, err := draft.File(provisional)
	if err != nil {
		return nil, draftError(provisional, err)
	}
	return r.connection.open(c, input{name: clusterFile, content: []byte(text)}, "import")
}

// writeImported creates dir with the files that the imported cluster file refers to, and then creates the cluster file.
// If that fails, it removes dir again. The directory is private, because a Corefile may contain credentials.
func writeImported(result *fromcluster.Result, dir string) (err error) {
	if len(result.Attachments) > 0 {
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
		defer func() {
			if err != nil {
				err = errors.Join(err, os.RemoveAll(dir))
			}
		}()
	}

	for name, content := range result.Attachments {
		file := filepath.Join(dir, filepath.Base(name))
		err := writeNew(file, []byte(content))
		if err == nil && filepath.Ext(file) == ".key" {
			err = os.Chmod(file, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return writeNew(result.File, []byte(result.Content))
}
