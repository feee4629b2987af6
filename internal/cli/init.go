package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/draft"
	"github.com/kubewright/kubewright/internal/machines"
)

func newInit() *cobra.Command {
	var in draft.Input
	var hosts []string
	var out string
	var fromMachines, look bool
	local, at := &machinesFlags{cacheDir: machines.DefaultCacheDir}, &clusterFlags{}
	c := &cobra.Command{
		Use:   "init [FILE] [HOST...]",
		Short: "Write a first cluster file",
		Long: `Writes a short cluster file, cluster.yaml by default, for the hosts that you name. It never overwrites a file.

HOST is ` + hostForm + `. ADDRESS is an IP address, a DNS name or a range. An IPv6 address needs brackets before a
port. The first three hosts become control planes, or the first one if there are fewer. With one or three hosts, control
planes are workers too.

FILE ends with .yaml, .yml or .json; - is standard output. For another name use --file. With --hosts or
--from-machines, a single argument is always FILE.

The file pins kubernetesVersion, so that a newer bundle is not taken for an upgrade request: to that of the newest
bundle in the store, or else to the newest that this program can build.

It connects to no host unless you give --look. Then it asks each host over SSH what it is, changes no configuration, and
writes what it found above the host. Hosts without a name keep their host names. One that is too small becomes a worker
if there is a larger one. A host behind NAT, or with several addresses, gets internalAddresses. If some hosts are
unreachable, the file says so and the exit code is 1; if all are, nothing is written.`,
		Example: `  kubewright init 192.0.2.11 192.0.2.12 192.0.2.13 192.0.2.21
  kubewright init prod.yaml --name prod "admin@192.0.2.[11-19]:2222"
  kubewright init "cp[1-3]=192.0.2.[11-13]" "w[01-20]=198.51.100.[1-20]"
  kubewright init "admin@[2001:db8::11]:2222" 2001:db8::21 --full
  kubewright init --look --user admin 192.0.2.11-192.0.2.15
  kubewright init --from-machines && kubewright apply`,
		RunE: func(c *cobra.Command, args []string) error {
			file, args, err := fileAndHosts(out, args, fromMachines || len(hosts) > 0)
			if err != nil {
				return usageError{err}
			}
			if fromMachines == (len(args)+len(hosts) > 0) {
				return usageError{errors.New("either name the hosts, as in \"kubewright init admin@192.0.2.11\", or " +
					"say --from-machines")}
			}
			if fromMachines {
				if err := machinesOf(c, local, &in); err != nil {
					return err
				}
			}
			if in, err = withHosts(in, args, hosts, look); err != nil {
				return usageError{err}
			}
			in.Version = cmp.Or(version(in.Version), newestKubernetes(c.Context()))
			var unreachable []string
			if look {
				if _, err := os.Lstat(file); err == nil {
					return thereAlready(file) // before hosts are troubled
				}
				if unreachable, err = lookAt(c, at, &in); err != nil {
					return err
				}
			}
			text, err := draft.File(in)
			if err != nil {
				return notAFile(in, err)
			}
			if file == "-" {
				_, err = io.WriteString(c.OutOrStdout(), text)
			} else if err = writeNew(file, []byte(text)); err == nil {
				_, err = fmt.Fprintf(c.OutOrStdout(),
					"%s: cluster %s, %s. To preview the installation:\n\n  kubewright plan%s\n", file, in.Name,
					count(draft.Machines(in.Hosts), "host"), unlessDefault(file))
			}
			if err == nil && len(unreachable) > 0 {
				err = fmt.Errorf("%s did not answer; the file is written, and says so where such a host stands",
					strings.Join(unreachable, ", "))
			}
			return err
		},
	}
	f := c.Flags()
	f.StringVarP(&out, "file", "f", "", "cluster file to write; "+clusterFile+" by default")
	f.StringSliceVar(&hosts, "hosts", nil, "hosts, separated by commas, in place of arguments")
	f.StringVar(&in.Name, "name", "kubernetes", "name of the cluster")
	f.StringVar(&in.Version, "kubernetes", "",
		"version of Kubernetes, such as v1.37.1; that of the newest bundle by default, or the newest that can be "+
			"built here")
	f.StringVar(&in.User, "user", "", "user to log in as; what ~/.ssh/config says by default, or root")
	f.StringVar(&in.Key, "key", "",
		"file of the private key to log in with; what ~/.ssh/config and ssh-agent say by default")
	f.IntVar(&in.ControlPlanes, "control-planes", 0,
		"how many hosts are control planes, the first ones; 3, or 1 of fewer hosts than 3, by default")
	f.BoolVar(&in.Full, "full", false, "add all other fields as comments, with their defaults")
	f.BoolVar(&fromMachines, "from-machines", false, "use the local test machines of a set as hosts")
	f.StringVar(&local.set, "set", defaultSet(), "name of the set of machines")
	f.BoolVar(&look, "look", false, "connect to the hosts, and write what they are")
	at.addHosts(c)
	return c
}

// lookAt asks hosts what they are, one by one where they were named by a range, and warns of those that are no good as
// they are. It returns those that did not answer.
func lookAt(c *cobra.Command, f *clusterFlags, in *draft.Input) (unreachable []string, err error) {
	asked := *in
	asked.Hosts, asked.Full = slices.Clone(in.Hosts), false
	for i, h := range asked.Hosts {
		if h.Name == "" && draft.IsName(h.Address) {
			asked.Hosts[i].Name = h.Address // which users know it by until then
		}
	}
	text, err := draft.File(asked)
	if err != nil {
		return nil, notAFile(asked, err)
	}
	w, err := f.open(c, input{name: clusterFile, content: []byte(text)}, "look at")
	if err != nil {
		return nil, err
	}
	defer w.Close()
	hosts, missing := w.Facts()
	w.Close()
	in.Hosts, in.ControlPlanes = nil, len(w.cluster.With(v1alpha1.ControlPlane)) // a range counted as one
	for _, h := range w.cluster.Hosts {
		host := draft.Host{Name: h.Name, Address: h.Address, User: h.SSH.User, Port: h.SSH.Port,
			Unreachable: strings.TrimPrefix(missing[h.Name], h.Name+": ")}
		if found, answered := hosts[h.Name]; answered {
			host.Found = &found
			if warning := host.Warning(); warning != "" {
				fmt.Fprintf(c.ErrOrStderr(), "Warning: %s: %s\n", h.Name, warning)
			}
		} else {
			unreachable = append(unreachable, h.Name)
		}
		if h.Name == h.Address {
			host.Name = ""
		}
		in.Hosts = append(in.Hosts, host)
	}
	if len(unreachable) == len(in.Hosts) {
		return nil,
			errors.New(
				"no host answered, so nothing is written. The reason for each is above; without " +
					"--look, hosts are not asked")
	}
	return unreachable, nil
}

// thereAlready is that a file is there, which is left alone.
func thereAlready(file string) error {
	return usageError{fmt.Errorf("%s is there already, and stays; give another name, or - for standard output", file)}
}

// machinesOf takes hosts and key from local machines.
func machinesOf(c *cobra.Command, f *machinesFlags, in *draft.Input) error {
	set, err := f.open(c)
	if err != nil {
		return err
	}
	defer set.Close()
	list, err := set.List()
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return usageError{fmt.Errorf("there are no machines in set %s; \"kubewright machines up --count 5\" makes some",
			set.Name())}
	}
	for _, m := range list {
		in.Hosts = append(in.Hosts, draft.Host{Name: m.Name, Address: m.Address.String()})
	}
	if in.Key == "" {
		in.User, in.Key = "root", set.IdentityFile()
	}
	return nil
}

// unlessDefault is the argument that names a file, where it needs one.
func unlessDefault(file string) string {
	if file == "cluster.yaml" {
		return ""
	}
	return " " + file
}

// writeNew writes a file that is not there yet, whole or not at all.
func writeNew(name string, content []byte) (err error) {
	unfinished, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+"-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(unfinished.Name())) }()
	_, err = unfinished.Write(content)
	if err = errors.Join(err, unfinished.Chmod(0o644), unfinished.Sync(), unfinished.Close()); err != nil {
		return err
	}
	// a rename would take the place of what is there
	if err := os.Link(unfinished.Name(), name); errors.Is(err, fs.ErrExist) {
		return thereAlready(name)
	} else if err != nil {
		return err
	}
	return nil
}
