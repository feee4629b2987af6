package report

import (
	"cmp"
	"fmt"
	"io"
	"strings"
)

// Version is the output of the version command.
type Version struct {
	// Version is the module version, such as "v1.2.3". It is a pseudo-version for a build from an untagged commit, and
	// "(devel)" for a build without version control information.
	Version string `json:"version"`
	// Commit is the Git revision. It ends in "+dirty" if the build had uncommitted changes.
	Commit   string `json:"commit,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
	// Kubernetes lists the versions that the program can build bundles for, newest first, but with the experimental
	// ones at the end.
	Kubernetes   []string              `json:"kubernetes"`
	Experimental []ExperimentalVersion `json:"experimental,omitempty"`
	// NewerPatches lists upstream's known Kubernetes patches that can be pulled, but not built.
	NewerPatches []string `json:"newerPatches,omitempty"`
}

// ExperimentalVersion is a Kubernetes version that is used only if the user names it.
type ExperimentalVersion struct {
	// Kubernetes is the version to pull. Only its release candidate may be available for a build.
	Kubernetes string `json:"kubernetes"`
	Reason     string `json:"reason"`
}

// Show prints the version as text.
func (v Version) Show(w io.Writer) error {
	commit := cmp.Or(v.Commit, "unknown")
	text := fmt.Sprintf("kubewright  %s\ncommit      %s\nplatform    %s, %s\nbundles of  Kubernetes %s\n",
		v.Version, commit, v.Platform, v.Go, strings.Join(v.Kubernetes, ", "))
	if len(v.NewerPatches) > 0 {
		text += "\nUpstream has newer patches, which Kubewright has not been tested with. To get one, run:\n"
	}
	for _, patch := range v.NewerPatches {
		text += fmt.Sprintf("  %s --kubernetes %s\n", pullCommand, patch)
	}
	for _, e := range v.Experimental {
		text += fmt.Sprintf("\nKubernetes %s can be pulled, and is experimental: %s.\n", e.Kubernetes, e.Reason)
	}
	_, err := io.WriteString(w, text)
	return err
}
