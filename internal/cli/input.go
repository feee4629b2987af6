package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// clusterFile is the default name of the cluster file.
const clusterFile = "cluster.yaml"

// input is a cluster file, or a saved plan that contains one.
type input struct {
	name string // name is the file name shown in messages.
	dir  string // base directory for relative paths in the file
	// raw is the file as it was read, and content also has the files that it includes.
	raw, content []byte
	saved        *plan.Saved
}

// file returns the name of the cluster file, also for a saved plan.
func (in input) file() string {
	if in.saved != nil {
		return in.saved.File
	}
	return in.name
}

// The kinds of file that readInput accepts.
const (
	clusterFileOnly   = false
	clusterFileOrPlan = true
)

// readInput reads the cluster file named on the command line, or cluster.yaml, with the files that it includes. If
// acceptsPlan is true, the file may also be a saved plan. It fails if the command would overwrite a file that the
// cluster file names.
func readInput(c *cobra.Command, args []string, acceptsPlan bool) (input, error) {
	in, err := loadInput(c, args, acceptsPlan)
	if err != nil {
		return in, err
	}
	return in, checkNamedFiles(c, in.name, in.dir, func() (*v1alpha1.Cluster, error) {
		return v1alpha1.Parse(in.name, in.content)
	})
}

// loadInput is like readInput, but does not check the command's output files.
func loadInput(c *cobra.Command, args []string, acceptsPlan bool) (input, error) {
	in := input{name: clusterFile}
	if len(args) > 0 {
		in.name = args[0]
	}
	limit := limited.Size(v1alpha1.MaxFileSize)
	if acceptsPlan {
		limit = maxSavedPlan
	}

	var err error
	if in.raw, err = readClusterFile(c, in.name, limit); err != nil {
		if in.name == clusterFile && errors.Is(err, os.ErrNotExist) {
			return in, cmdline.Usagef("%s not found in the current directory; "+
				"specify a cluster file, or create one with \"kubewright init\"",
				clusterFile)
		}
		return in, cmdline.Usage(err)
	}

	path, err := filepath.Abs(in.name)
	if err != nil {
		return in, err
	}
	in.dir = filepath.Dir(path)
	saved, isPlan, err := plan.ParseSaved(in.raw)
	switch {
	case err != nil:
		return in, cmdline.Usagef("%s: %w", in.name, err)
	case isPlan && !acceptsPlan:
		return in, cmdline.Usagef("%s is a saved plan; this command needs a cluster file", in.name)
	case isPlan:
		in.saved = &saved
		in.content = saved.Content
		in.dir = filepath.Dir(saved.File)
		hideSecretsOf(c, in.content)
		return in, nil
	case len(v1alpha1.SplitParts(in.raw)) > 1:
		warningsOf(c).warn(in.name + " contains copies of its included files, so the files on disk are not read; " +
			`to read those, delete everything from the first line "--- # kubewright include"`)
	}

	in.content, err = v1alpha1.Pack(in.name, in.raw, func(path string) ([]byte, error) {
		included, err := cluster.ReadInclude(in.dir, path)
		hideSecretsOf(c, included) // Pack's errors may quote the file
		return included, err
	})
	return in, err
}

// readSpec reads and parses a cluster file with its includes, and prints nothing.
func readSpec(name string) (*v1alpha1.Cluster, error) {
	content, err := limited.ReadFile(name, v1alpha1.MaxFileSize)
	if err != nil {
		return nil, err
	}
	content, err = cluster.ReadIncludes(name, content, filepath.Dir(name))
	if err != nil {
		return nil, err
	}
	return v1alpha1.Parse(name, content)
}

// maxSavedPlan is the size limit of a saved plan, which holds its cluster file in base64.
const maxSavedPlan = v1alpha1.MaxFileSize/3*4 + limited.MiB

// readClusterFile reads a cluster file or a saved plan, or standard input for -. It stops at the limit.
func readClusterFile(c *cobra.Command, name string, limit limited.Size) (content []byte, err error) {
	if name == "-" {
		content, err = limited.ReadAll(c.InOrStdin(), limit)
	} else {
		content, err = limited.ReadFile(name, limit)
	}
	if errors.As(err, &limited.TooLargeError{}) {
		return nil, fmt.Errorf("%s is larger than %s, the limit for a cluster file; check that it is the right file",
			name, limited.Size(v1alpha1.MaxFileSize))
	}
	hideSecretsOf(c, content)
	return content, err
}
