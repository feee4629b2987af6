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
	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	machinescli "github.com/kubewright/kubewright/internal/cli/machines"
	"github.com/kubewright/kubewright/internal/config/draft"
	"github.com/kubewright/kubewright/internal/machines"
)

// initFlags holds the flags of init. Those that go into the cluster file unchanged are in draft.
type initFlags struct {
	draft              draft.Input
	hosts              []string
	out, network, set  string
	fromMachines, look bool
	connection         *clusterFlags // used only by --look
}

func newInit(deps dependencies) *cobra.Command {
	o := &initFlags{connection: &clusterFlags{deps: deps}}
	c := &cobra.Command{
		Use:   "init [FILE] [HOST...]",
		Short: "Create a cluster file",
		Long: `Writes a minimal cluster file (default cluster.yaml) for the given hosts. It never overwrites a file.

HOST has the form ` + hostForm + `. ADDRESS is an IP address, a DNS name or a range. To add a port to an IPv6
address, put the address in brackets. The first three hosts become control plane nodes, or only the first if there
are fewer than three. With one or three hosts, the control plane nodes are also workers.

FILE must end in .yaml, .yml or .json, or be - for standard output. For any other name, use --out. With --hosts or
--from-machines, a single argument is always treated as FILE.

The file sets kubernetesVersion to the version of the newest bundle in the store, or else to the newest supported
version. This keeps a newer bundle from being treated as an upgrade request.

With --network cilium or calico-operator, the file installs that plugin from its own Helm chart. Cilium is
experimental, and the Calico operator is untested.

By default, init connects to no host. With --look, it inspects each host over SSH, without changing any
configuration:
  - The findings are written as a comment above each host.
  - Hosts given without a name keep their current hostnames.
  - A host that is too small for the control plane becomes a worker, if a
    larger host is available.
  - A host behind NAT or with several addresses gets internalAddresses.
  - Hosts with public addresses get WireGuard, if all kernels support it.
  - If a host enforces SELinux, the file sets it to permissive.
  - Unreachable hosts are marked in the file, and the exit code is 1. If all
    hosts are unreachable, nothing is written.`,
		Example: `  kubewright init 192.0.2.11 192.0.2.12 192.0.2.13 192.0.2.21
  kubewright init prod.yaml --name prod "admin@192.0.2.[11-19]:2222"
  kubewright init "cp[1-3]=192.0.2.[11-13]" "w[01-20]=198.51.100.[1-20]"
  kubewright init "admin@[2001:db8::11]:2222" 2001:db8::21 --full
  kubewright init --network cilium 192.0.2.11 192.0.2.21
  kubewright init --look --user admin 192.0.2.11-192.0.2.15
  kubewright init --from-machines && kubewright apply`,
		RunE: o.run,
	}

	f := c.Flags()
	f.StringVar(&o.out, "out", "", "cluster file to write (default "+clusterFile+")")
	f.StringSliceVar(&o.hosts, "hosts", nil, "comma-separated hosts, as an alternative to arguments")
	f.StringVar(&o.draft.Name, "name", "kubernetes", "name of the cluster")
	f.StringVar(&o.draft.Version, "kubernetes", "",
		"Kubernetes version, such as v1.37.1 (default: that of the newest bundle, or else the newest supported "+
			"version)")
	f.StringVar(&o.network, "network", "", "Pod network: "+draft.Networks+" (default flannel)")
	completeFlag(c, "network", strings.Fields(strings.NewReplacer(",", "", " or ", " ").Replace(draft.Networks))...)
	f.StringVar(&o.draft.User, "user", "", "SSH user (default: from ~/.ssh/config, or else root)")
	f.StringVar(&o.draft.Key, "key", "",
		"SSH private key file (default: from ~/.ssh/config and ssh-agent)")
	f.IntVar(&o.draft.ControlPlanes, "control-planes", 0,
		"number of control plane nodes, taken from the first hosts (default 3, or 1 with fewer than 3 hosts)")
	f.BoolVar(&o.draft.Full, "full", false, "add all other fields as comments, with their defaults")
	f.BoolVar(&o.fromMachines, "from-machines", false, "use the local test machines as hosts")
	f.StringVar(&o.set, "set", machinescli.DefaultSet(), "machine set to use with --from-machines")
	f.BoolVar(&o.look, "look", false, "inspect the hosts over SSH, and record the findings in the file")
	o.connection.addHosts(c)
	return c
}

// run writes a cluster file for the given hosts. With --look it inspects them first; if some are unreachable, it still
// writes the file, and then returns an error.
func (o *initFlags) run(c *cobra.Command, args []string) error {
	hostsFromFlags := o.fromMachines || len(o.hosts) > 0
	file, hostArgs, err := fileAndHosts(o.out, args, hostsFromFlags)
	if err != nil {
		return cmdline.Usage(err)
	}
	in, err := o.input(c, hostArgs)
	if err != nil {
		return err
	}

	var unreachable []string
	if o.look {
		if _, err := os.Lstat(file); err == nil {
			return fileExistsError(file) // fail before connecting to hosts
		}
		if unreachable, err = inspectHosts(c, o.connection, &in); err != nil {
			return err
		}
	}

	in.Examples = true // append optional add-ons, a manifest and a chart as comments
	if err := writeDraft(c.OutOrStdout(), file, in); err != nil {
		return err
	}
	if len(unreachable) > 0 {
		return fmt.Errorf("unreachable hosts: %s; the file was written, with a comment on each of them",
			strings.Join(unreachable, ", "))
	}
	return nil
}

// input returns the draft of the cluster file that the flags and the HOST arguments describe.
func (o *initFlags) input(c *cobra.Command, hostArgs []string) (draft.Input, error) {
	hasHosts := len(hostArgs)+len(o.hosts) > 0
	if o.fromMachines == hasHosts { // both or neither
		return draft.Input{}, cmdline.Usagef("specify either hosts, as in \"kubewright init admin@192.0.2.11\", or " +
			"--from-machines")
	}

	in := o.draft
	if o.fromMachines {
		if err := addLocalMachines(c, o.set, &in); err != nil {
			return draft.Input{}, err
		}
	}
	expandRanges := o.look // --look finds each machine's own hostname
	in, err := withHosts(in, slices.Concat(hostArgs, o.hosts), expandRanges)
	if err != nil {
		return draft.Input{}, cmdline.Usage(err)
	}
	if err := in.SetNetwork(o.network); err != nil {
		return draft.Input{}, cmdline.Usagef("--network: %v", err)
	}
	in.Version = cmp.Or(withVersionPrefix(in.Version), newestKubernetes(c.Context()))
	return in, nil
}

// writeDraft creates the cluster file and prints the next command. If file is "-", it prints the cluster file instead.
func writeDraft(stdout io.Writer, file string, in draft.Input) error {
	text, err := draft.File(in)
	if err == nil { // a new file must also be free of refused values, such as a mistyped address
		_, _, err = v1alpha1.Validate(nil, clusterFile, []byte(text))
	}
	if err != nil {
		return draftError(in, err)
	}
	if file == "-" {
		_, err = io.WriteString(redact.Verbatim(stdout), text)
		return err
	}

	if err := writeNew(file, []byte(text)); err != nil {
		return err
	}
	if slices.ContainsFunc(in.Hosts, draft.Host.EnforcesSELinux) {
		fmt.Fprintln(stdout, "The file sets SELinux to permissive. To keep enforcing it, edit hostPreparation.selinux.")
	}
	_, err = fmt.Fprintf(stdout, "%s: cluster %s, %s. To preview the installation:\n\n  kubewright plan%s\n", file,
		in.Name, words.Count(draft.CountMachines(in.Hosts), "host"), fileArgument(file))
	return err
}

// inspectHosts gathers facts from the hosts and stores them in the draft of the cluster file, expanding address ranges
// into single hosts. It warns about unsuitable hosts and returns the names of unreachable ones.
func inspectHosts(c *cobra.Command, f *clusterFlags, in *draft.Input) (unreachable []string, err error) {
	// A session needs a cluster file, so generate a provisional one in memory.
	provisional := *in
	provisional.Hosts = slices.Clone(in.Hosts)
	provisional.Full = false
	for i, h := range provisional.Hosts {
		if h.Name == "" && draft.IsName(h.Address) {
			provisional.Hosts[i].Name = h.Address // use the address in messages until the hostname is known
		}
	}

	text, err := draft.File(provisional)
	if err != nil {
		return nil, draftError(provisional, err)
	}
	session, err := f.open(c, input{name: clusterFile, content: []byte(text)}, "look at")
	if err != nil {
		return nil, err
	}
	defer session.Close()

	hosts, missing := session.Facts()
	session.Close() // end the progress display before printing
	// Recount the control plane nodes, because each address range counted as one host until it was expanded.
	in.ControlPlanes = len(session.cluster.With(v1alpha1.ControlPlane))

	// Replace the hosts of the draft with the expanded ones, each with its facts or the reason why it is unreachable.
	in.Hosts = nil
	for _, h := range session.cluster.Hosts {
		host := draft.Host{Name: h.Name, Address: h.Address, User: h.SSH.User, Port: h.SSH.Port,
			Unreachable: missing[h.Name].Cause()}
		if hostFacts, answered := hosts[h.Name]; answered {
			host.Found = &hostFacts
			if warning := host.Warning(); warning != "" {
				fmt.Fprintf(c.ErrOrStderr(), "Warning: %s: %s\n", h.Name, warning)
			}
		} else {
			unreachable = append(unreachable, h.Name)
		}
		if h.Name == h.Address {
			host.Name = "" // drop the provisional name, so that the host keeps its hostname
		}
		in.Hosts = append(in.Hosts, host)
	}

	if len(unreachable) == len(in.Hosts) {
		return nil, errors.New("all hosts are unreachable (see above), so no file was written; omit --look to " +
			"write it without connecting")
	}
	return unreachable, nil
}

// fileExistsError returns the usage error for an output file that already exists.
func fileExistsError(file string) error {
	return cmdline.Usagef("%s already exists; choose another file name, or - for standard output", file)
}

// addLocalMachines adds the local test machines to the draft of the cluster file as hosts. Unless the user gave an SSH
// key, it also sets the draft to log in as root with the key of the machine set.
func addLocalMachines(c *cobra.Command, setName string, in *draft.Input) error {
	set, err := machinescli.OpenSet(c, setName, machines.DefaultCacheDir)
	if err != nil {
		return err
	}
	defer set.Close()

	list, err := set.List()
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return cmdline.Usagef("no machines in set %s; create some with \"kubewright machines up --count 5\"",
			set.Name())
	}

	for _, m := range list {
		in.Hosts = append(in.Hosts, draft.Host{Name: m.Name, Address: m.Address.String()})
	}

	if in.Key == "" {
		in.User = "root"
		in.Key = set.IdentityFile()
	}
	return nil
}

// fileArgument returns the file argument to append to a suggested command, or "" for the default cluster file.
func fileArgument(file string) string {
	if file == "cluster.yaml" {
		return ""
	}
	return " " + file
}

// writeNew atomically creates a file. It fails if the file already exists.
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

	// Use a hard link, because a rename would replace an existing file.
	if err := os.Link(unfinished.Name(), name); errors.Is(err, fs.ErrExist) {
		return fileExistsError(name)
	} else if err != nil {
		return err
	}
	return nil
}
