package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
)

// bundleFlags holds the flags shared by all bundle commands.
type bundleFlags struct {
	store, output string
}

// noSpaceEstimate is passed to bundle.ExplainDiskFull by commands that do not state how much disk space they need.
const noSpaceEstimate = ""

func newBundle(deps dependencies) *cobra.Command {
	f := &bundleFlags{}
	c := &cobra.Command{
		Use:   "bundle",
		Short: "Build, download and transfer node software",
		Long: `A bundle contains all node software for one Kubernetes version and one platform: container images,
binaries and operating system packages. Clusters are installed only from bundles, so nodes need no internet access.

Bundles are kept in the bundle store, a directory in OCI image layout that tools such as skopeo can also read. The
default is $XDG_DATA_HOME/kubewright/bundles, or ~/.local/share/kubewright/bundles.`,
		Example: `  kubewright bundle build                    # newest Kubernetes, from source
  kubewright bundle pull                     # or from upstream's releases
  kubewright bundle list
  kubewright bundle show v1.37.3
  kubewright bundle verify
  kubewright bundle collect                  # charts and images of cluster.yaml
  kubewright bundle export v1.37.3 --out v1.37.3.tar.zst
  kubewright bundle import v1.37.3.tar.zst   # at an air-gapped site
  cd ~/.local/share/kubewright &&
    skopeo inspect oci:bundles:registry.k8s.io/kube-apiserver:v1.37.3`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
		PersistentPreRunE: func(*cobra.Command, []string) error {
			return cmdline.CheckOutput(f.output)
		},
	}

	p := c.PersistentFlags()
	p.StringVar(&f.store, "store", bundle.DefaultDir(), "bundle store directory")
	p.StringVarP(&f.output, "output", "o", "text", "output format: text or json")
	c.AddCommand(newBundlePush(deps, f), newBundleCollect(f), newBundleSBOM(f), newBundleScan(f))
	c.AddCommand(newBundleBuild(f), newBundleList(f), newBundleShow(f), newBundleVerify(f), newBundleExport(f),
		newBundlePull(deps, f), newBundleImport(f), newBundlePrune(f), newBundleUnpack(f))
	return c
}

// storeFlag returns the --store argument to append to a suggested command, or "" for the default store.
func (f *bundleFlags) storeFlag() string {
	if f.store == bundle.DefaultDir() {
		return ""
	}
	return " --store " + f.store
}

func (f *bundleFlags) open(c *cobra.Command) (*bundle.Store, error) {
	s, err := bundle.Open(f.store)
	if err != nil {
		return nil, err
	}
	s.Notice = func(message string) { fmt.Fprintln(c.ErrOrStderr(), message) }
	return s, nil
}

// platformFlag adds --platform, which selects among bundles of the same Kubernetes version.
func platformFlag(c *cobra.Command, platform *string) {
	c.Flags().StringVar(platform, "platform", "", "platform of the bundle, if the store has several")
}

// withVersionPrefix adds the leading "v" to a Kubernetes version if it is missing.
func withVersionPrefix(s string) string {
	if s == "" || strings.HasPrefix(s, "v") {
		return s
	}
	return "v" + s
}

// newestKubernetes returns the Kubernetes version for a new cluster: the version of the newest bundle, or else the
// newest version that can be built, or else "". It ignores store errors, which the commands that need the store report.
func newestKubernetes(ctx context.Context) string {
	if store, err := bundle.Open(bundle.DefaultDir()); err == nil {
		if list, _ := store.List(ctx); len(list) > 0 {
			return list[0].Kubernetes
		}
	}
	if releases, err := build.Releases(defaultDistro()); err == nil {
		return releases[0].Kubernetes
	}
	return ""
}

// findBundle is like Store.FindAll, for commands that use one bundle. Of several platforms it takes the first,
// linux/amd64, and names the others, so adding an arm64 bundle to the store does not change what a command does.
func findBundle(c *cobra.Command, store *bundle.Store, version, platform string) (*bundle.Bundle, error) {
	version, platforms, err := store.Select(c.Context(), withVersionPrefix(version), platform)
	if err != nil {
		return nil, err
	}
	if len(platforms) > 1 {
		fmt.Fprintf(c.ErrOrStderr(),
			"Using the bundle for %s. The store also has %s for %s: select it with --platform.\n",
			platforms[0], version, strings.Join(platforms[1:], ", "))
	}
	return store.Find(c.Context(), version, platforms[0])
}
