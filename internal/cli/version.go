package cli

import (
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/pull"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newVersion() *cobra.Command {
	output := ""
	c := &cobra.Command{
		Use:   "version",
		Short: "Print the version and the supported Kubernetes versions",
		Long: "Prints the version, commit and platform of this program, and the Kubernetes versions that it " +
			"can build bundles for. It also names the newer patches that it knows of, which can only be pulled.",
		Example: "  kubewright version\n  kubewright version --output json",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := cmdline.CheckOutput(output); err != nil {
				return err
			}

			version := versionFromBuildInfo(debug.ReadBuildInfo())
			const builtInDistro = ""
			releases, err := build.Releases(builtInDistro)
			if err != nil {
				return err
			}
			for _, r := range releases {
				version.Kubernetes = append(version.Kubernetes, r.Kubernetes)
				if r.Experimental != "" {
					version.Experimental = append(version.Experimental,
						report.ExperimentalVersion{Kubernetes: r.Published(), Reason: r.Experimental})
				}
			}
			version.NewerPatches = pull.NewerPatches(releases)

			if output == "json" {
				return report.JSON(c.OutOrStdout(), version)
			}
			return version.Show(c.OutOrStdout())
		},
	}
	c.Flags().StringVarP(&output, "output", "o", "text", "output format: text or json")
	return c
}

// versionFromBuildInfo extracts the version information that the Go toolchain embedded in the binary.
func versionFromBuildInfo(info *debug.BuildInfo, ok bool) report.Version {
	v := report.Version{Version: "unknown", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if !ok {
		return v
	}
	if info.Main.Version != "" {
		v.Version = info.Main.Version
	}

	dirty := ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			v.Commit = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = "+dirty"
		}
	}

	if v.Commit != "" {
		v.Commit += dirty
	}
	return v
}
