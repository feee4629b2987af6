package registry

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// Rights states where a user may push and delete images. With the zero value, the user may only pull.
type Rights struct {
	// Admin allows all repositories.
	Admin bool `json:"admin,omitempty"`
	// Undecided has the effect of Admin. It marks a user from before projects existed, until the cluster file states
	// the user's rights.
	Undecided bool `json:"push,omitempty"`
	// Projects allows the repositories in these projects, except those in Settings.Mirrored.
	Projects []string `json:"projects,omitempty"`
}

// Project returns the first part of a repository's name. A name with only one part, such as kube-apiserver, belongs to
// no project, and the result is "".
func Project(repository string) string {
	project, _, found := strings.Cut(repository, "/")
	if !found {
		return ""
	}
	return project
}

// checkWrite returns an error response unless a user may push to and delete from a repository.
func (s *server) checkWrite(name, repository string) error {
	var why string
	switch rights := s.users[name].Rights; {
	case rights.Admin || rights.Undecided:
		return nil
	case len(rights.Projects) == 0:
		why = name + " may only pull: log in as one of the registry's users who has projects"
	case !slices.Contains(rights.Projects, Project(repository)):
		why = fmt.Sprintf("%s may push only to these projects: %s", name, strings.Join(rights.Projects, ", "))
	case slices.Contains(s.Mirrored, repository):
		why = repository + " holds mirrored images, which only an administrator may change"
	default:
		return nil
	}

	s.refusals.print(s.log, fmt.Sprintf("refusing a write by %s to %q", name, repository))
	return apiError(http.StatusForbidden, "DENIED", why)
}
