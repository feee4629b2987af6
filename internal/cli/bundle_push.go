package cli

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle/push"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// pushFlags holds the flags of "bundle push".
type pushFlags struct {
	*bundleFlags
	hosts                      clusterFlags
	file, kubernetes, platform string
	username, ca, saveCA       string
	passwordStdin              bool
	collections                collectionsFlag
	// spec is the cluster file, if the target is the cluster's own registry.
	spec *v1alpha1.Cluster
	// collectedCount is the number of collected images that were pushed.
	collectedCount int
}

func newBundlePush(deps dependencies, common *bundleFlags) *cobra.Command {
	f := &pushFlags{bundleFlags: common,
		hosts: clusterFlags{deps: deps, checksClusterName: true, onlyControlPlanes: true}}
	c := &cobra.Command{
		Use:   "push [HOST/PROJECT]",
		Short: "Copy the images of a bundle to a registry",
		Long: `Copies the images of a bundle to a registry, so that a node can pull an image again if it loses its
local copy. Content that the registry already has is skipped.

Without an argument, it pushes to the cluster's own registry, logging in as the first of registry.users in the
cluster file. It reads the registry's CA from a control plane node over SSH.

With HOST/PROJECT, it pushes to another registry, such as Harbor, using the credentials saved by "docker login". The
project must already exist. It then prints the cluster file settings that make this registry a mirror. For a
registry without TLS, use http://HOST/PROJECT.

It also pushes the images from "kubewright bundle collect", under their original names. Charts stay in the store.

If the store has the version for several platforms, each tag becomes a multi-platform index. Platforms that a tag
already has in the registry are kept, unless they are pushed again.`,
		Example: "  kubewright bundle push --save-ca ca.crt\n" +
			"  kubewright bundle push harbor.example.com/kubernetes --ca harbor.crt\n" +
			"  kubewright bundle push 192.0.2.7/k8s --username ci --password-stdin",
		Args: cobra.MaximumNArgs(1),
		RunE: f.run,
	}

	p := c.Flags()
	p.StringVarP(&f.file, "file", "f", clusterFile, "cluster file")
	p.StringVar(&f.kubernetes, "kubernetes", "",
		"Kubernetes version of the bundle (default: from the cluster file, or else the newest in the store)")
	p.StringVar(&f.platform, "platform", "", "push only this platform (default: all that the store has)")
	p.StringVar(&f.saveCA, "save-ca", "", "write the CA of the cluster's registry to this `file`")
	p.StringVar(&f.ca, "ca", "", "`file` with the CA certificate of HOST")
	p.StringVar(&f.username, "username", "", "user name for HOST")
	p.BoolVar(&f.passwordStdin, "password-stdin", false, "read the password for --username from standard input")
	f.collections.addFlag(c, "the cluster's own, or all with HOST/PROJECT")
	f.hosts.addHosts(c)
	return c
}

// run pushes the images of the bundles and collections to the registry in args, or else to the cluster's own registry.
// It then prints how to use that registry.
func (f *pushFlags) run(c *cobra.Command, args []string) error {
	if err := checkOverwrite(f.saveCA, otherContent); err != nil {
		return err
	}
	toOwnRegistry := len(args) == 0
	findTarget := f.ownRegistry
	printAdvice := f.printPushAdvice
	if !toOwnRegistry {
		findTarget = f.otherRegistry
		printAdvice = f.printMirrorAdvice
	}

	target, err := findTarget(c, args)
	if err != nil {
		return err
	}

	store, err := f.open(c)
	if err != nil {
		return err
	}
	bundles, err := store.FindAll(c.Context(), withVersionPrefix(f.kubernetes), f.platform)
	if err != nil {
		return err
	}

	var clusterNames []string // if empty, the collections of all clusters are pushed
	if f.spec != nil {
		clusterNames = []string{f.spec.Name}
	}
	collections, err := f.collections.find(c.Context(), store, clusterNames...)
	if err != nil {
		return err
	}

	var images []push.Image
	onPushed := func(i push.Image) {
		images = append(images, i)
		fmt.Fprintln(c.ErrOrStderr(), "pushed", i.Target, "for", strings.Join(i.Platforms, ", "))
	}

	err = push.Bundles(c.Context(), store, bundles, target, onPushed)
	if err == nil {
		bundleImageCount := len(images)
		err = push.Collections(c.Context(), store, collections, f.platform, target, images, onPushed,
			warningsOf(c).warn)
		f.collectedCount = len(images) - bundleImageCount
		if f.spec != nil {
			adviseMirrors(c, f.spec.Registry.MirrorOf, push.Origins(images[bundleImageCount:]))
		}
	}

	switch {
	case err != nil && toOwnRegistry:
		return fmt.Errorf("%w\nCheck that this workstation can reach %s and that the cluster file has been "+
			"applied; see \"kubewright status\"", err, target.Host)
	case push.Denied(err):
		return fmt.Errorf("%w\nCheck that the project exists, and log in with \"docker login %s\" or with "+
			"--username and --password-stdin", err, target.Host)
	case errors.As(err, &x509.UnknownAuthorityError{}):
		return fmt.Errorf("%w\nPass the registry's CA certificate with --ca", err)
	case err != nil:
		return err
	case f.output == "json":
		return printJSON(c, map[string]any{"images": images, "mirror": target.Mirror()})
	}

	printAdvice(c.OutOrStdout(), target, images)
	return nil
}

// ownRegistry returns the cluster's own registry as the push target, with the CA from a control plane node. It also
// sets f.spec, defaults f.kubernetes to the cluster's version, and writes the CA to the file of --save-ca.
func (f *pushFlags) ownRegistry(c *cobra.Command, _ []string) (to push.Target, err error) {
	if f.ca != "" || f.username != "" || f.passwordStdin {
		return to, cmdline.Usagef("--ca, --username and --password-stdin require HOST/PROJECT")
	}
	in, err := readInput(c, []string{f.file}, clusterFileOnly)
	if err != nil {
		return to, err
	}

	spec, err := v1alpha1.Parse(in.name, in.content)
	if err != nil {
		return to, err
	}
	if !spec.HasRegistry() {
		return to, cmdline.Usagef("no host in %s has the registry role: add one, or push to another "+
			"registry with \"kubewright bundle push HOST/PROJECT\"", in.name)
	}

	user := spec.Registry.Users[0].Credentials()
	to = push.Target{Host: spec.Registry.Host(), Username: user.Username}
	if to.Password, err = cluster.ReadPassword(c.Context(), user, spec.Decryption, in.dir); err != nil {
		return to, cmdline.Usagef("%s: registry.users[0]: %w", in.name, err)
	}
	filterOf(c).Add(to.Password)

	session, err := f.hosts.open(c, in, "bundle push")
	if err != nil {
		return to, err
	}
	defer session.Close()

	f.spec = spec
	f.kubernetes = cmp.Or(f.kubernetes, spec.KubernetesVersion)

	// Take the CA from the first control plane node that has it.
	hosts, _ := session.Facts()
	for _, h := range session.cluster.With(v1alpha1.ControlPlane) {
		to.CAs = []byte(hosts[h.Name].Kubernetes.CAs[pki.Kubernetes].Certificate)
		if len(to.CAs) == 0 { // the host is unreachable, or not installed yet
			continue
		}
		if f.saveCA != "" {
			err = os.WriteFile(f.saveCA, to.CAs, 0o644)
		}
		return to, err
	}
	return to, errors.New("no reachable control plane node has the cluster's CA: run \"kubewright apply\" first")
}

// otherRegistry returns the push target given on the command line.
func (f *pushFlags) otherRegistry(c *cobra.Command, args []string) (push.Target, error) {
	to, err := push.ParseTarget(args[0])
	hasUsername := f.username != ""
	switch {
	case strings.HasSuffix(args[0], ".yaml") || strings.HasSuffix(args[0], ".yml"):
		return to, cmdline.Usagef("expected HOST/PROJECT: pass a cluster file with --file")
	case err != nil:
		return to, cmdline.Usage(err)
	case c.Flags().Changed("file") || f.saveCA != "":
		return to, cmdline.Usagef("--file and --save-ca apply only to the cluster's own registry: omit HOST/PROJECT")
	case f.passwordStdin != hasUsername:
		return to, cmdline.Usagef("--username and --password-stdin must be used together")
	}

	if f.ca != "" {
		if to.CAs, err = limited.ReadFile(f.ca, limited.Settings); err != nil {
			return to, cmdline.Usagef("--ca: %w", err)
		}
		if !x509.NewCertPool().AppendCertsFromPEM(to.CAs) {
			return to, cmdline.Usagef("--ca: %s contains no PEM certificate", f.ca)
		}
	}

	if !f.passwordStdin {
		return to, nil
	}
	password, err := limited.ReadAll(c.InOrStdin(), limited.Key)
	if err != nil {
		return to, cmdline.Usagef("--password-stdin: %w", err)
	}

	to.Username = f.username
	to.Password = strings.TrimRight(string(password), "\r\n")
	if to.Password == "" {
		return to, cmdline.Usagef("--password-stdin: the password is empty")
	}
	return to, nil
}

// printPushAdvice prints how many images the cluster's registry received, and the Docker commands with which users can
// push their own images to it.
func (f *pushFlags) printPushAdvice(w io.Writer, to push.Target, images []push.Image) {
	contents := fmt.Sprintf("the bundle's %d images", len(images)-f.collectedCount)
	if f.collectedCount > 0 {
		contents += " and " + words.Count(f.collectedCount, "collected image")
	}
	fmt.Fprintf(w, "%s now has %s. To push your own images:\n\n", to.Host, contents)
	if f.saveCA == "" {
		fmt.Fprintf(w, "  kubewright bundle push --file %s --save-ca ca.crt%s\n", f.file,
			f.storeFlag())
	}

	// In these format strings, argument 1 is the CA file, 2 is the registry's host, and 3 is the user name.
	installCA := `  sudo install -D -m 644 %[1]s /etc/docker/certs.d/%[2]s/ca.crt
`
	if f.hosts.deps.goos == "darwin" {
		// Docker Desktop copies this directory into its virtual machine when it starts.
		installCA = `  mkdir -p ~/.docker/certs.d/%[2]s
  cp %[1]s ~/.docker/certs.d/%[2]s/ca.crt
  # Restart Docker Desktop.
`
	}

	fmt.Fprintf(w, installCA+`  docker login --username %[3]s %[2]s
  docker tag app:1 %[2]s/app:1
  docker push %[2]s/app:1
`, cmp.Or(f.saveCA, "ca.crt"), to.Host, to.Username)
}

// printMirrorAdvice prints the cluster file settings that make the target a mirror of the images' original registries.
func (f *pushFlags) printMirrorAdvice(w io.Writer, to push.Target, images []push.Image) {
	fmt.Fprintln(w, "# Add this to the cluster file, and apply it:\nregistries:")
	for _, host := range push.Origins(images) {
		if host != to.Host {
			fmt.Fprintf(w, "- {host: %s, mirrors: [%q]}\n", host, to.Mirror())
		}
	}
	fmt.Fprintf(w, "- host: %q\n", to.Host)
	if f.ca != "" {
		fmt.Fprintf(w, "  ca: %q\n", f.ca)
	}
	fmt.Fprintln(w, "  # If pulls need a login:\n  # credentials: {username: NAME, passwordFile: FILE}")
}
