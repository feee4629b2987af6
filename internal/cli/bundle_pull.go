package cli

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/pull"
)

func newBundlePull(f *bundleFlags) *cobra.Command {
	o := pull.Options{Program: "/proc/self/exe"}
	c := &cobra.Command{
		Use:   "pull",
		Short: "Download upstream's releases into a bundle",
		Long: `Downloads the binaries and images that upstream releases, verifies their
checksums and the signatures that upstream makes, and says what was verified of
each part. It needs no Go and no compiler. An interrupted pull resumes.

The origins are dl.k8s.io, github.com, registry.k8s.io, ghcr.io and, for Calico,
docker.io. HTTPS_PROXY, HTTP_PROXY and NO_PROXY apply.

Host images and packages are collected by apt, which needs Debian 12 with
apt-utils. Elsewhere, --packages-from takes them from an imported bundle.

It replaces the store's bundle of the same version, and keeps the optional
components of that.`,
		Example: `  kubewright bundle pull
  kubewright bundle pull --kubernetes v1.36.8 --with calico
  kubewright bundle pull --mirror registry.k8s.io=https://harbor.example/k8s`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			store, err := f.open(c)
			if err != nil {
				return err
			}
			o.Kubernetes, o.PackagesFrom = version(o.Kubernetes), version(o.PackagesFrom)
			line, start := newStatusLine(c.ErrOrStderr()), time.Now()
			o.Status = func(s pull.Status) {
				line.set(func() string { return "downloaded " + size(s.Received()) })
				if s.Finished != "" {
					line.print(fmt.Sprintf("[%2d/%d] %s", s.Done, s.Total, s.Finished))
				}
			}
			result, err := pull.Pull(c.Context(), store, o)
			line.end()
			if err != nil {
				return err
			}
			if f.output == "json" {
				return writeJSON(c.OutOrStdout(), result)
			}
			return showPulled(c.OutOrStdout(), result, time.Since(start))
		},
	}
	p := c.Flags()
	p.StringVar(&o.Kubernetes, "kubernetes", "", "version of Kubernetes (default the newest that distro declares)")
	// Not the clone's by default: the current directory must not decide whose signatures count.
	p.StringVar(&o.Distro, "distro", "", "a directory distro in the place of that which came with this program")
	p.StringSliceVar(&o.With, "with", nil, "optional `components` to add: calico, registry")
	p.StringSliceVar(&o.Without, "without", nil, "optional `components` to remove")
	p.StringArrayVar(&o.Mirrors, "mirror", nil, "`ORIGIN=URL` to ask in the place of an origin; one for each")
	p.StringVar(&o.CAFile, "ca-file", "", "PEM `file` with CAs of mirrors or the proxy, besides the system's")
	p.StringVar(&o.TrustedRoot, "trusted-root", "", "Sigstore trusted root `file` in the place of the built-in one")
	p.StringVar(&o.Keyring, "keyring", "", "`file` with runc's OpenPGP keys in the place of the built-in ones")
	p.DurationVar(&o.Stall, "stall-timeout", 30*time.Second, "how long a server may send nothing")
	p.StringVar(&o.PackagesFrom, "packages-from", "", "take packages and host images from the bundle of this `version`")
	p.BoolVar(&o.UpdatePackages, "update-packages", false, "ask the package sources for the newest packages again")
	return c
}

func showPulled(w io.Writer, r *pull.Result, elapsed time.Duration) error {
	showVerified(w, r.Bundle)
	if r.Replaced != "" {
		fmt.Fprintf(w, "\nIt replaces the bundle %.19s. \"kubewright plan\" shows what that\n"+
			"restarts in a running cluster.\n", r.Replaced)
	}
	_, err := fmt.Fprintf(w, "\nKubernetes %s: %d parts, %s, %s downloaded, in %s\n", r.Bundle.Name(),
		len(r.Bundle.Parts), size(r.Bundle.Size), size(r.Downloaded), round(elapsed))
	return err
}

// showVerified lists the parts of a pulled bundle under what was verified of them.
func showVerified(w io.Writer, b *bundle.Bundle) {
	parts := map[string]string{}
	for _, p := range b.Parts {
		if p.Verified != "" {
			parts[p.Verified] += fmt.Sprintf("    %s %s\n", p.Kind, p.Name)
		}
	}
	if len(parts) > 0 {
		fmt.Fprintln(w, "\nVERIFIED WHEN PULLED")
	}
	for _, verified := range slices.Sorted(maps.Keys(parts)) {
		fmt.Fprintf(w, "%s:\n%s", verified, parts[verified])
	}
}
