package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/converge"
	"github.com/kubewright/kubewright/internal/draft"
)

func newRecoverConfig() *cobra.Command {
	f := &clusterFlags{}
	var from, key, out string
	var healthy bool
	c := &cobra.Command{
		Use:   "recover-config {--from HOST | --last-healthy [FILE]}",
		Short: "Restore cluster.yaml from a control plane node",
		Long: `Writes the cluster file that was applied last, byte by byte, with its comments. Every apply leaves it on the control planes: one of them that answers by SSH is enough, when the
workstation that had the file is lost. "kubewright plan" on it finds nothing, if nothing was changed since. A file that is there is not touched. - writes to standard output.

Files that the cluster file names are not in it: keys, CAs and passwords of registries, user-supplied files. Those that are not here are named, and where hosts have what was in
them. Paths in the cluster file are relative to where it lies.

--last-healthy prints the cluster file of the last run after which all was healthy: the way back from a setting that is
none. Who to ask says the cluster file that is here, cluster.yaml by default, or --from. With -o it is written to a new
file instead.

No configuration is changed on the host.`,
		Example: `  kubewright recover-config --from admin@192.0.2.11
  kubewright recover-config --from root@cp2.example.com:2222 \
    --key ~/.ssh/rescue --out prod.yaml
  kubewright recover-config --last-healthy --out last-healthy.yaml`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case !healthy && from == "":
				return usageError{errors.New("name a control plane that answers by SSH: --from [USER@]HOST[:PORT]")}
			case len(args) > 0 && (!healthy || from != ""):
				return usageError{errors.New("a cluster file is for --last-healthy without --from: it says who to ask")}
			case healthy && !c.Flags().Changed("out"):
				out = "-" // the one that is no good lies where it would go
			}
			in, host, err := whoRemembers(c, args, from, key)
			if err != nil {
				return err
			}
			if _, err := os.Lstat(out); out != "-" && err == nil {
				return thereAlready(out) // before the host is troubled
			}
			f.planes = host == ""
			w, err := f.open(c, in, "recover the file of")
			if err != nil {
				return err
			}
			defer w.Close()
			var r converge.Remembered
			if healthy {
				r, err = w.LastHealthy(c.Context())
			} else {
				r, err = w.Remembered(c.Context(), host, false)
			}
			if err != nil {
				return err
			}
			w.Close()
			return writeRecovered(c, r, out, healthy)
		},
	}
	c.Flags().StringVar(&from, "from", "", "a control plane that answers by SSH: [USER@]HOST[:PORT]")
	c.Flags().StringVar(&key, "key", "",
		"file of the private key to log in with; what ~/.ssh/config and ssh-agent say by default. It does not come "+
			"into the file")
	c.Flags().StringVarP(&out, "out", "o", clusterFile, "where to write it; - is standard output")
	c.Flags().BoolVar(&healthy, "last-healthy", false,
		"the file of the last run after which all was healthy, to standard output unless -o says otherwise")
	f.addHosts(c)
	return c
}

// whoRemembers is a cluster file of the hosts that are to be asked, and the name of the one that --from says; empty if
// it is the user's file, whose control planes are asked.
func whoRemembers(c *cobra.Command, args []string, from, key string) (in input, host string, err error) {
	if from == "" {
		in, err = readInput(c, args, false)
		return in, "", err
	}
	host, text, err := fileOfOne(from, key)
	if err != nil {
		return in, "", usageError{fmt.Errorf("--from %q: %w", from, err)}
	}
	return input{name: "--from", content: []byte(text)}, host, nil
}

// fileOfOne is a cluster file of the host alone that is to be asked, and the name that it has there.
func fileOfOne(from, key string) (host, text string, err error) {
	h, err := draft.ParseHost(from)
	if err != nil {
		return "", "", fmt.Errorf("%w; expected [USER@]HOST[:PORT]", err)
	}
	if h.Name != "" {
		return "", "", errors.New("expected [USER@]HOST[:PORT]")
	}
	if h.Name = h.Address; !draft.IsName(h.Name) {
		h.Name = "control-plane" // an address with colons is no name
	}
	if text, err = draft.File(draft.Input{Name: "cluster", Key: key, Hosts: []draft.Host{h}}); err != nil {
		return "", "", errors.New("expected [USER@]HOST[:PORT], with an address or a name of a host")
	}
	return h.Name, text, nil
}

// writeRecovered writes the file, and says what is to be known about it.
func writeRecovered(c *cobra.Command, r converge.Remembered, out string, healthy bool) error {
	if out == "-" {
		if _, err := c.OutOrStdout().Write(r.File); err != nil {
			return err
		}
	} else if err := writeNew(out, r.File); err != nil {
		return err
	}
	spec, err := v1alpha1.Parse(out, r.File)
	if err != nil {
		return fmt.Errorf(
			"the file is written as it was applied last, and this version of Kubewright does not read it:\n%w", err)
	}
	if err := warnOfRecovered(c.ErrOrStderr(), spec, r, filepath.Dir(out)); err != nil {
		return err
	}
	if out == "-" {
		return nil
	}
	when := "as it was applied last"
	if healthy {
		when = "as it was when all was healthy last, " + r.Written.UTC().Format("2006-01-02 15:04 UTC")
	}
	_, err = fmt.Fprintf(c.OutOrStdout(),
		"%s: cluster %s, %s, %s. Whether all is as it says, says\n\n  kubewright plan%s\n",
		out, spec.Name, count(len(spec.Hosts), "host"), when, unlessDefault(out))
	return err
}

// warnOfRecovered says which hosts are not as the file has them, and which files it names that are not here.
func warnOfRecovered(say io.Writer, spec *v1alpha1.Cluster, r converge.Remembered, dir string) error {
	for _, d := range converge.Differences(spec, r.Inventory) {
		if _, err := fmt.Fprintf(say, "Warning: %s\n", d); err != nil {
			return err
		}
	}
	for _, n := range converge.NamedFiles(spec) {
		if _, err := os.Stat(cluster.Resolve(dir, n.Path)); err == nil {
			continue
		}
		if _, err := fmt.Fprintf(say, "Warning: %s names %s, which is not here: %s\n", n.Field, n.Path,
			n.Lost); err != nil {
			return err
		}
	}
	return nil
}
