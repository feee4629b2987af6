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
	// Kubernetes lists the versions that the program can build bundles for, newest first.
	Kubernetes []string `json:"kubernetes"`
}

// Show prints the version as text.
func (v Version) Show(w io.Writer) error {
	commit := cmp.Or(v.Commit, "unknown")
	_, err := fmt.Fprintf(w, "kubewright  %s\ncommit      %s\nplatform    %s, %s\nbundles of  Kubernetes %s\n",
		v.Version, commit, v.Platform, v.Go, strings.Join(v.Kubernetes, ", "))
	return err
}
