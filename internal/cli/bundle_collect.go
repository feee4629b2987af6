package cli

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/content"
	"github.com/kubewright/kubewright/internal/bundle/pull"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/kustomize"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// collectFlags holds the flags of "bundle collect".
type collectFlags struct {
	*bundleFlags
	file, caFile                string
	platforms, mirrors, exclude []string
	apiVersions                 []string
}

func newBundleCollect(common *bundleFlags) *cobra.Command {
	f := &collectFlags{bundleFlags: common}
	c := &cobra.Command{
		Use:   "collect",
		Short: "Download the charts and images of your applications",
		Long: `Downloads the charts and container images that the cluster file's manifests and charts need, for an
air-gapped site. They are stored as a collection under the cluster's name, and replace its earlier collection.
"kubewright apply" loads the images onto the nodes. "kubewright bundle export" and "kubewright bundle push" include
them.

It finds the images in Pod templates of any kind, in rendered charts with their hooks, and in each entry's images
field. Images that the bundle has are skipped. Charts are rendered with the bundle's helm if that runs on this
workstation, and otherwise with the helm on PATH.

It uses the CAs and credentials under registries in the cluster file, or else those saved by "docker login" and,
for charts, by "helm registry login". It honors HTTPS_PROXY, HTTP_PROXY and NO_PROXY. Completed downloads are
not repeated.`,
		Example: `  kubewright bundle collect
  kubewright bundle collect --file prod.yaml --platform linux/amd64,linux/arm64
  kubewright bundle collect --mirror docker.io=https://harbor.example/hub`,
		Args: cobra.NoArgs,
		RunE: f.run,
	}

	p := c.Flags()
	p.StringVarP(&f.file, "file", "f", clusterFile, "cluster file")
	p.StringSliceVar(&f.platforms, "platform", nil, "`platforms` of the nodes (default: those of the stored bundles)")
	p.StringArrayVar(&f.mirrors, "mirror", nil, "mirror for a registry or repository, as `ORIGIN=URL`; repeat for each")
	p.StringVar(&f.caFile, "ca-file", "", "PEM `file` with additional CAs to trust")
	p.StringSliceVar(&f.apiVersions, "api-versions", nil, "`APIs` that charts require, such as monitoring.coreos.com/v1")
	p.StringArrayVar(&f.exclude, "exclude", nil, "`image` to leave out; repeat for each")
	return c
}

// run downloads the charts and images that the cluster file needs into the store, and prints the collection.
func (f *collectFlags) run(c *cobra.Command, _ []string) error {
	options, err := f.options(c)
	if err != nil {
		return err
	}
	store, err := f.open(c)
	if err != nil {
		return err
	}

	// Select the bundles of the cluster's Kubernetes version. If the cluster file sets none, use the version of the
	// first bundle, which is the newest. The images in these bundles are not collected, and the platforms of these
	// bundles are the default for --platform.
	stored, _ := store.List(c.Context()) // the images of an unreadable bundle are downloaded like others
	for _, b := range stored {
		options.Kubernetes = cmp.Or(options.Kubernetes, b.Kubernetes)
		if b.Kubernetes == options.Kubernetes {
			options.Bundles = append(options.Bundles, b)
			if len(f.platforms) == 0 {
				options.Platforms = append(options.Platforms, b.Platform)
			}
		}
	}

	if len(options.Platforms) == 0 {
		options.Platforms = []string{pull.DefaultPlatform(runtime.GOOS, runtime.GOARCH)}
	}

	// Hold the warnings back until the status line has ended.
	var warnings []string
	line := report.NewStatusLine(c.ErrOrStderr())
	options.Progress = func(message string) { line.Set(func() string { return message }) }
	options.Warn = func(message string) { warnings = append(warnings, message) }
	collection, err := content.Collect(c.Context(), store, options)
	line.End()

	for _, warning := range warnings {
		warningsOf(c).warn(warning)
	}

	switch {
	case err != nil:
		return bundle.ExplainDiskFull(err, noSpaceEstimate, bundle.Place{What: "the store", Dir: store.Dir(),
			Elsewhere: "--store"})
	case f.output == "json":
		return printJSON(c, collection)
	}
	return report.Collected(c.OutOrStdout(), collection)
}

// options validates the flags, reads the cluster file, and returns the options for content.Collect that do not depend
// on the bundle store.
func (f *collectFlags) options(c *cobra.Command) (o content.Options, err error) {
	o.Platforms = slices.Compact(slices.Sorted(slices.Values(f.platforms)))
	o.Exclude = f.exclude
	o.APIVersions = f.apiVersions
	for _, platform := range o.Platforms {
		if platform != "linux/amd64" && platform != "linux/arm64" {
			return o, cmdline.Usagef("--platform: expected linux/amd64 or linux/arm64, but got %q", platform)
		}
	}

	if o.Mirrors, err = content.ParseMirrors(f.mirrors); err != nil {
		return o, cmdline.Usagef("--mirror: %w", err)
	}

	if f.caFile != "" {
		if o.CAs, err = limited.ReadFile(f.caFile, limited.Settings); err != nil {
			return o, cmdline.Usagef("--ca-file: %w", err)
		}
		if !x509.NewCertPool().AppendCertsFromPEM(o.CAs) {
			return o, cmdline.Usagef("--ca-file: %s contains no PEM certificate", f.caFile)
		}
	}

	in, err := readInput(c, []string{f.file}, clusterFileOnly)
	if err != nil {
		return o, err
	}
	spec, err := v1alpha1.Parse(in.name, in.content)
	if err != nil {
		return o, err
	}
	if len(spec.Manifests)+len(spec.Charts) == 0 {
		return o, cmdline.Usagef("%s has no manifests or charts, so there is nothing to collect", in.name)
	}

	// Load only the settings that downloads need, and treat a failure as a warning. A machine that only downloads need
	// not have the cluster's secrets, nor the logins of the site's registries.
	downloadSettings := &v1alpha1.Cluster{Registries: spec.Registries, Manifests: spec.Manifests, Charts: spec.Charts,
		Decryption: spec.Decryption}
	selection := cluster.Selection{Required: cluster.AllInputs, Kustomizer: kustomize.Build}
	loaded, _, err := selection.Load(c.Context(), downloadSettings, in.dir)
	filterOf(c).Add(loaded.Passwords()...)
	if err != nil {
		warningsOf(c).warn(fmt.Sprintf("continuing without these settings of %s:\n%v", in.name, err))
	}

	o.Cluster = spec.Name
	o.Kubernetes = spec.KubernetesVersion
	o.HideValues = helm.HideValues
	o.Registries = loaded.Registries
	o.Applications = loaded.Applications
	if spec.HasRegistry() {
		o.OwnRegistry = spec.Registry.Host()
	}
	return o, nil
}

// prepareApplications completes the cluster's manifests and charts from the store. It fetches missing charts only for
// plan and apply.
func (f *clusterFlags) prepareApplications(c *cobra.Command, desired *cluster.Cluster, store *bundle.Store,
	file string) {
	p := content.Preparation{Store: store, Command: store.CollectCommand(file),
		Warn: warningsOf(c).warn}
	if f.fetchCharts {
		p.Fetch = content.FetchTimeout
	}
	p.Prepare(c.Context(), desired)
}

// collectionsFlag is the flag --collections, which selects collections by the names of their clusters.
type collectionsFlag struct{ names []string }

// addFlag adds --collections. The help shows defaultText as the default.
func (f *collectionsFlag) addFlag(c *cobra.Command, defaultText string) {
	c.Flags().StringSliceVar(&f.names, "collections", nil,
		"`clusters` whose collections to include, or \"\" for none (default: "+defaultText+")")
}

// find returns the collections that --collections names, each of which must exist. Without that flag, it returns the
// collections that the store has for the given clusters, or all collections if no clusters are given.
func (f *collectionsFlag) find(ctx context.Context, store *bundle.Store, clusters ...string) ([]*bundle.Collection,
	error) {
	if f.names != nil && len(f.names) == 0 { // --collections ""
		return nil, nil
	}
	if f.names != nil {
		clusters = f.names
	}
	list, err := store.Collections(ctx, clusters...)
	if err != nil {
		return nil, fmt.Errorf("%w, or leave it out with --collections", err)
	}

	for _, name := range f.names {
		if !slices.ContainsFunc(list, func(c *bundle.Collection) bool { return c.Cluster == name }) {
			return nil, cmdline.Usagef("the store %s has no collection %s; see \"kubewright bundle list\"", store.Dir(),
				name)
		}
	}
	return list, nil
}

// adviseMirrors names the registries of pushed images for which nodes do not try the cluster's own registry.
func adviseMirrors(c *cobra.Command, mirrorOf, origins []string) {
	missing := slices.DeleteFunc(slices.Clone(origins),
		func(host string) bool { return slices.Contains(mirrorOf, host) })
	if len(missing) > 0 {
		fmt.Fprintf(c.ErrOrStderr(), "Note: apply loads the collected images from %s onto the nodes, but nodes do not "+
			"pull them from this registry. To allow that, set registry.mirrorOf: [%s]\n", strings.Join(missing, ", "),
			strings.Join(slices.Concat(mirrorOf, missing), ", "))
	}
}
