package all

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// DropConflictingFiles removes user-supplied files at paths that Kubewright writes itself, and returns a blocking
// finding for each. Host preparation has already checked its own paths.
func DropConflictingFiles(c *cluster.Cluster, steps []plan.Step) ([]plan.Step, []plan.Finding) {
	userPaths := map[string]bool{}
	for _, f := range c.Files {
		userPaths[f.Path] = true
	}

	// The path alone cannot identify a user-supplied file, because Kubewright may write the same path. Unlike
	// Kubewright's own files, user-supplied files always have an owner.
	isUserFile := func(r resource.Resource) bool {
		f, ok := r.(files.File)
		return ok && userPaths[f.Path] && f.Owner != ""
	}

	type place struct{ host, path string }
	managed := map[place]bool{}
	for _, s := range steps {
		for _, r := range s.Resources {
			if isUserFile(r) {
				continue
			}
			for _, path := range writtenPaths(r) {
				managed[place{host: s.Host, path: path}] = true
			}
		}
	}

	var problems []plan.Finding
	for i := range steps {
		s := &steps[i]
		s.Resources = slices.DeleteFunc(slices.Clone(s.Resources), func(r resource.Resource) bool {
			if !isUserFile(r) {
				return false
			}
			path := r.ID().Name
			inKubewrightDir := strings.HasPrefix(path, resource.Dir+"/")
			conflicts := managed[place{host: s.Host, path: path}] || inKubewrightDir
			if !conflicts {
				return false
			}
			problems = append(problems,
				plan.Finding{Host: s.Host,
					Message: fmt.Sprintf("the cluster file puts a file at %s, a path that Kubewright manages", path),
					Remedy:  "Remove it from \"files\"", Severity: plan.Error})
			return true
		})
	}
	return steps, problems
}

// writtenPaths returns the paths that a resource writes.
func writtenPaths(r resource.Resource) []string {
	switch r := r.(type) {
	case resource.Keeper:
		return r.Keeps()
	case files.Directory:
		return []string{r.Path}
	case files.Block:
		return []string{r.Path}
	case files.Identity:
		return []string{files.IdentityPath}
	}
	return nil
}
