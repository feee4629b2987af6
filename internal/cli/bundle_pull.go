package cli

import (
	"io"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle/pull"
	"github.com/kubewright/kubewright/internal/ui/report"
)

const debianKeyringUsage = "`file` with Debian's OpenPGP keys to use instead of the built-in ones; bypasses apt"

func newBundlePull(deps dependencies, f *bundleFlags) *cobra.Command {
	var options pull.Options
	c := &cobra.Command{
		Use:   "pull",
		Short: "Download upstream releases into a bundle",
		Long: `Downloads upstream's released binaries and images, verifies their checksums and any upstream
signatures, and reports what was verified for each part. It does not need Go or a compiler. An interrupted pull
resumes.

It takes the Kubernetes version, newer patches and optional components from the cluster file (default cluster.yaml, if
it exists). --kubernetes and --versions override the file.

This command is experimental: it has never run against upstream's real servers. "bundle build" is tested.

It downloads from these origins: dl.k8s.io, github.com, registry.k8s.io and ghcr.io. Optional components also come
from docker.io, quay.io and get.helm.sh. It honors HTTPS_PROXY, HTTP_PROXY and NO_PROXY.

Host images are assembled from Debian packages. apt downloads them if it has Debian sources. Otherwise, or with
--mirror debian=URL, they are downloaded without apt and verified against Debian's keyring. The package
repository for hostPreparation.packages is included only if apt downloads and apt-utils is installed.

--kubernetes also accepts a newer patch of a supported minor version. "kubewright version" lists the known ones, which
are pulled only if you name them. The other components keep their versions, and the bundle is marked as untested. For a
newer patch of runc, containerd, etcd, CoreDNS, the CNI plugins or flannel, set versions in the cluster file.

A bundle is for one platform. For a cluster with amd64 and arm64 hosts, pull once for each. The default is the
workstation's platform on Linux, and linux/amd64 on macOS.

The new bundle replaces any stored bundle of the same version and platform, and keeps that bundle's optional
components.`,
		Example: `  kubewright bundle pull
  kubewright bundle pull --file prod.yaml
  kubewright bundle pull --kubernetes v1.37.4
  kubewright bundle pull --kubernetes v1.36.8 --with calico
  kubewright bundle pull --platform linux/arm64
  kubewright bundle pull --mirror registry.k8s.io=https://harbor.example/k8s`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			store, err := f.open(c)
			if err != nil {
				return err
			}

			options.Kubernetes = withVersionPrefix(options.Kubernetes)
			options.PackagesFrom = withVersionPrefix(options.PackagesFrom)

			// The bundle includes Kubewright's agent, which provides the CSR approver and a CNI plugin.
			agentBinary, err := deps.agents.For(options.Platform)
			if err != nil {
				return err
			}
			content, err := io.ReadAll(agentBinary.Reader())
			if err != nil {
				return err
			}
			options.Agent = string(content)

			line := report.NewStatusLine(c.ErrOrStderr())
			start := time.Now()
			options.Status = report.PullProgress(line)
			result, err := pull.Pull(c.Context(), store, options)
			line.End()
			if err != nil {
				return err
			}
			if f.output == "json" {
				return printJSON(c, result)
			}
			return report.Pulled(c.OutOrStdout(), result, time.Since(start))
		},
	}

	p := c.Flags()
	p.StringVar(&options.Kubernetes, "kubernetes", "",
		"Kubernetes version (default: from the cluster file, or else the newest that is not experimental)")
	p.StringVar(&options.Platform, "platform", pull.DefaultPlatform(runtime.GOOS, runtime.GOARCH),
		"platform of the hosts: linux/amd64 or linux/arm64")

	// Unlike in "bundle build", --distro does not default to the source checkout: the current directory must not decide
	// whose signatures are trusted.
	p.StringVar(&options.Distro, "distro", "", "distro directory to use instead of the built-in one")
	p.StringSliceVar(&options.With, "with", nil,
		"optional `components` to add: calico, helm, local-storage, metallb, registry, traefik")
	p.StringSliceVar(&options.Without, "without", nil, "optional `components` to remove")
	p.StringArrayVar(&options.Mirrors, "mirror", nil, "mirror for an origin, as `ORIGIN=URL`; repeat for each origin")
	p.StringVar(&options.CAFile, "ca-file", "", "PEM `file` with additional CAs to trust for mirrors or the proxy")
	p.StringVar(&options.TrustedRoot, "trusted-root", "",
		"Sigstore trusted root `file` to use instead of the built-in one")
	p.StringArrayVar(&options.Keyrings, "keyring", nil,
		"`file` with OpenPGP keys to use instead of the built-in ones; runc=FILE or helm=FILE for one project")
	p.StringVar(&options.DebianKeyring, "debian-keyring", "", debianKeyringUsage)
	p.DurationVar(&options.Stall, "stall-timeout", 30*time.Second, "how long to wait for a server that sends no data")
	p.StringVar(&options.PackagesFrom, "packages-from", "",
		"take packages and host images from the bundle of this `version`")
	p.BoolVar(&options.UpdatePackages, "update-packages", false, "download the newest operating system packages")
	addNeedsFlags(c, &options.Options)
	return c
}
