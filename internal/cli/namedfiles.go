package cli

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/operation/namedfiles"
)

// outputFlags returns the names of a command's flags that name a file to write.
func outputFlags(c *cobra.Command) []string {
	return slices.DeleteFunc([]string{"out", "save-ca"}, func(name string) bool { return c.Flag(name) == nil })
}

// protectNamedFiles makes a command refuse to overwrite a file that cluster.yaml in the current directory names, even
// if the command reads another cluster file or none. readInput protects the files of the one that it reads.
func protectNamedFiles(c *cobra.Command) {
	if len(outputFlags(c)) == 0 {
		return
	}
	addCheck(c, func() error {
		return checkNamedFiles(c, clusterFile, ".", func() (*v1alpha1.Cluster, error) { return readSpec(clusterFile) })
	})
}

// checkNamedFiles returns a usage error if a command would overwrite a file that the cluster file in dir names. It
// calls parse only if an output file exists.
func checkNamedFiles(c *cobra.Command, name, dir string, parse func() (*v1alpha1.Cluster, error)) error {
	for _, flag := range outputFlags(c) {
		path := c.Flag(flag).Value.String()
		if info, err := os.Stat(path); err != nil || path == "-" || !c.Flag(flag).Changed || !info.Mode().IsRegular() {
			continue
		}
		spec, err := parse()
		if err != nil {
			return nil // a command that needs the cluster file reports the error itself
		}

		for _, named := range namedfiles.All(spec) {
			if belongsTo(path, cluster.Resolve(dir, named.Path), dir) {
				return cmdline.Usagef("refusing to overwrite %s, which %s uses (%s: %s); choose another file to "+
					"write to", path, name, named.Field, named.Path)
			}
		}
	}
	return nil
}

// belongsTo reports whether an existing file is the named file, or is part of the named directory. A directory that
// also holds the cluster file, which is in dir, is where users keep their plans and reports, so only its YAML files
// count.
func belongsTo(file, named, dir string) bool {
	namedInfo, err := os.Stat(named)
	if err != nil || !isWithin(file, namedInfo) {
		return false
	}
	if !isWithin(dir, namedInfo) {
		return true
	}
	return namedfiles.IsYAML(file)
}

// isWithin reports whether path is the target or is below it, before or after symbolic links are resolved.
func isWithin(path string, target os.FileInfo) bool {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return false
	}
	paths := []string{absolute}
	if resolved, err := filepath.EvalSymlinks(absolute); err == nil {
		paths = append(paths, resolved)
	}

	for _, p := range paths {
		for previous := ""; p != previous; previous, p = p, filepath.Dir(p) {
			if info, err := os.Stat(p); err == nil && os.SameFile(info, target) {
				return true
			}
		}
	}
	return false
}
