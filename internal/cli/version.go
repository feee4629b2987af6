package cli

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
)

// programVersion is the output of the version command.
type programVersion struct {
	// Version is the module version, such as "v1.2.3". It is a pseudo-version for a build from an untagged commit, and
	// "(devel)" for a build without version control information.
	Version string `json:"version"`
	// Commit is the Git revision. It ends in "+dirty" if the build had uncommitted changes.
	Commit   string `json:"commit,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
	// Kubernetes lists the versions that the program can build bundles for, newest first.
	Kubernetes []string `json:"kubernetes"`
}

func newVersion() *cobra.Command {
	output := ""
	c := &cobra.Command{
		Use:     "version",
		Short:   "Print the version and the supported Kubernetes versions",
		Long:    "Prints the version, commit and platform of this program, and the Kubernetes versions that it can build bundles for.",
		Example: "  kubewright version\n  kubewright version --output json",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := cmdline.CheckOutput(output); err != nil {
				return err
			}
			v := versionFromBuildInfo(debug.ReadBuildInfo())
			releases, err := build.Releases("")
			if err != nil {
				return err
			}
			for _, r := range releases {
				v.Kubernetes = append(v.Kubernetes, r.Kubernetes)
			}
			if output == "json" {
				return writeJSON(c.OutOrStdout(), v)
			}
			return v.show(c.OutOrStdout())
		},
	}
	c.Flags().StringVarP(&output, "output", "o", "text", "output format: text or json")
	return c
}

// versionFromBuildInfo extracts the version information that the Go toolchain embedded in the binary.
func versionFromBuildInfo(info *debug.BuildInfo, ok bool) programVersion {
	v := programVersion{Version: "unknown", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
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

// show prints the version as text.
func (v programVersion) show(w io.Writer) error {
	commit := v.Commit
	if commit == "" {
		commit = "unknown"
	}
	_, err := fmt.Fprintf(w, "kubewright  %s\ncommit      %s\nplatform    %s, %s\nbundles of  Kubernetes %s\n",
		v.Version, commit, v.Platform, v.Go, strings.Join(v.Kubernetes, ", "))
	return err
}
