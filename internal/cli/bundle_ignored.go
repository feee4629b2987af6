package cli

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/cluster"
)

// Other commands read cluster.yaml by default, so users expect that of "bundle pull", "build" and "export" too. These
// read it only on request, and warn where reading the file would change their result.

// warnAboutIgnoredFile warns if a command that creates a bundle without --file leaves out something that cluster.yaml
// in the current directory asks for.
func warnAboutIgnoredFile(c *cobra.Command, o build.Options) {
	if _, err := os.Stat(clusterFile); err != nil {
		return
	}
	const ignored, remedy = clusterFile + " is ignored", "to use it, add --file " + clusterFile
	spec, err := readSpec(clusterFile)
	if err != nil {
		warningsOf(c).warn(ignored + "; " + remedy)
		return
	}

	releases, err := build.Releases(o.Distro)
	if err != nil {
		return // the command fails with the same error
	}
	if unmet := unmetNeeds(spec, o, releases[0].Kubernetes); len(unmet) > 0 {
		warningsOf(c).warn(fmt.Sprintf("%s, although it asks for %s; %s", ignored, strings.Join(unmet, ", "),
			remedy))
	}
}

// unmetNeeds describes the versions and optional components of a cluster file that the options do not request. It
// omits what the options override on purpose.
func unmetNeeds(spec *v1alpha1.Cluster, o build.Options, defaultKubernetes string) []string {
	var unmet []string
	wantsOtherVersion := spec.KubernetesVersion != "" && spec.KubernetesVersion != defaultKubernetes
	if wantsOtherVersion && o.Kubernetes == "" {
		unmet = append(unmet, "Kubernetes "+spec.KubernetesVersion)
	}

	for name, version := range spec.Versions.ByComponent() {
		if o.Patches.Versions[name] == "" {
			unmet = append(unmet, name+" "+version)
		}
	}
	for _, name := range (&cluster.Cluster{Cluster: spec}).OptionalComponents() {
		if !slices.Contains(o.With, name) && !slices.Contains(o.Without, name) {
			unmet = append(unmet, name)
		}
	}
	slices.Sort(unmet)
	return unmet
}

// warnAboutIgnoredVersion warns if an export without a version has chosen another one than cluster.yaml in the current
// directory sets.
func warnAboutIgnoredVersion(c *cobra.Command, exported string) {
	if _, err := os.Stat(clusterFile); err != nil {
		return
	}
	exporting := clusterFile + " is ignored: exporting Kubernetes " + exported + ", the newest in the store"
	spec, err := readSpec(clusterFile)
	switch {
	case err != nil:
		warningsOf(c).warn(exporting + "; for another version, pass it as an argument")
	case spec.KubernetesVersion != "" && spec.KubernetesVersion != exported:
		warningsOf(c).warn(fmt.Sprintf("%s; for the file's version, run \"kubewright bundle export %s\"", exporting,
			spec.KubernetesVersion))
	}
}
