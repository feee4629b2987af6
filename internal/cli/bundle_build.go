package cli

import (
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/pull"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newBundleBuild(f *bundleFlags) *cobra.Command {
	var options build.Options
	var downloads pull.Options
	c := &cobra.Command{
		Use:   "build",
		Short: "Build a bundle from upstream source code",
		Long: `Compiles all node software from upstream's Go modules, pinned by digest, and downloads Debian
packages. The components and their versions are listed in the distro directory of Kubewright's source, a copy of
which is built into this program.

It takes the Kubernetes version, newer patches and optional components from the cluster file (default cluster.yaml, if
it exists). --kubernetes and --versions override the file.

It requires Linux with Go, gcc, pkg-config and a static libseccomp, and reports anything missing before it starts.
The first build takes many minutes and about 10 GB of cache space. Unchanged components are not rebuilt, and an
interrupted build resumes. The same source, compilers and packages produce the same digests.

apt downloads the packages if it has Debian sources. Otherwise, or with --mirror debian=URL, they are
downloaded without apt and verified against Debian's keyring. The package repository for hostPreparation.packages is
included only if apt downloads and apt-utils is installed.

With --platform, it cross-compiles for linux/arm64 on amd64, or the reverse. That also requires a cross compiler
(Debian package gcc-aarch64-linux-gnu or gcc-x86-64-linux-gnu) and qemu-user-static, which runs the binaries to check
their versions and record their flags.

For a newer patch of runc, containerd, etcd, CoreDNS, the CNI plugins or flannel, set versions in the cluster file.
Its modules are verified against Go's checksum database, and the bundle is marked as untested.

Later builds reuse the packages of the first build. To get the newest packages, pass --update-packages.

Optional components (calico, cri-o, docker, helm, local-storage, metallb, registry and traefik) are added with --with.
Later builds of the same Kubernetes version keep them until you pass --without.`,
		Example: `  kubewright bundle build
  kubewright bundle build --file prod.yaml
  kubewright bundle build --kubernetes v1.36.4
  kubewright bundle build --with calico
  kubewright bundle build --platform linux/arm64
  kubewright bundle build --update-packages`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			store, err := f.open(c)
			if err != nil {
				return err
			}
			options.Kubernetes = withVersionPrefix(options.Kubernetes)
			if options.Debian, err = pull.DebianSource(store, downloads); err != nil {
				return err
			}

			line := report.NewStatusLine(c.ErrOrStderr())
			options.Progress = report.BuildProgress(line)
			start := time.Now()
			result, err := build.Build(c.Context(), store, options)
			line.End()
			if err != nil {
				return err
			}
			if f.output == "json" {
				return printJSON(c, result)
			}

			showFlags := f.storeFlag()
			if result.Bundle.Platform != "linux/amd64" { // "bundle show" prefers linux/amd64
				showFlags = " --platform " + result.Bundle.Platform + showFlags
			}
			return report.Built(c.OutOrStdout(), result, time.Since(start), showFlags)
		},
	}

	p := c.Flags()
	p.StringVar(&options.Kubernetes, "kubernetes", "",
		"Kubernetes version (default: from the cluster file, or else the newest that is not experimental)")
	p.StringVar(&options.Platform, "platform", runtime.GOOS+"/"+runtime.GOARCH,
		"platform of the nodes; arm64 is experimental")
	p.StringVar(&options.Distro, "distro", defaultDistro(),
		"distro directory of Kubewright's source (default: the one in the source checkout, or else the built-in copy)")
	p.StringSliceVar(&options.With, "with", nil,
		"optional `components` to add: calico, cri-o, docker, helm, local-storage, metallb, registry, traefik")
	p.StringSliceVar(&options.Without, "without", nil, "optional `components` to remove")

	p.StringArrayVar(&downloads.Mirrors, "mirror", nil,
		"mirror for Debian packages, as `debian=URL`; bypasses apt")
	p.StringVar(&downloads.CAFile, "ca-file", "",
		"PEM `file` with additional CAs to trust for the Debian mirror or the proxy")
	p.StringVar(&downloads.DebianKeyring, "debian-keyring", "", debianKeyringUsage)
	p.DurationVar(&downloads.Stall, "stall-timeout", 30*time.Second,
		"how long to wait for a Debian mirror that sends no data")
	p.BoolVar(&options.UpdatePackages, "update-packages", false, "download the newest operating system packages")
	addNeedsFlags(c, &options)
	return c
}

// defaultDistro returns the distro directory of the source checkout that the program runs in or was built in, or "" if
// there is none.
func defaultDistro() string {
	places := []string{"distro"}
	if program, err := os.Executable(); err == nil {
		places = append(places, filepath.Join(filepath.Dir(filepath.Dir(program)), "distro"))
	}
	for _, dir := range places {
		if declared, _ := filepath.Glob(filepath.Join(dir, "v1.*.yaml")); len(declared) > 0 {
			return dir
		}
	}
	return ""
}
