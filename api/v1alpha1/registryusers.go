package v1alpha1

import (
	"fmt"
	"slices"
)

// RegistryUser is an account of the cluster's own registry.
type RegistryUser struct {
	// Username to log in as.
	Username string `json:"username"`
	// PasswordFile is a file that contains the password, relative to the cluster file. Set exactly one of passwordFile,
	// passwordEnv and passwordCommand.
	PasswordFile string `json:"passwordFile,omitempty"`
	// PasswordEnv is the environment variable that holds the password when Kubewright runs.
	PasswordEnv string `json:"passwordEnv,omitempty"`
	// PasswordCommand is a program and its arguments. It runs on the workstation and prints the password.
	PasswordCommand []string `json:"passwordCommand,omitempty"`
	// Projects lists where the user can push and delete images, at most 100. A project is the first part of a
	// repository's name, such as shop in shop/web. With [], the default for a new user, the user only pulls.
	Projects []string `json:"projects,omitempty"`
	// Admin lets the user push and delete all images, including mirrored ones such as those of Kubernetes. The first
	// user is always an administrator.
	Admin bool `json:"admin,omitempty"`
}

// Credentials returns the user's name and the source of the password.
func (u RegistryUser) Credentials() Credentials {
	return Credentials{Username: u.Username, PasswordFile: u.PasswordFile, PasswordEnv: u.PasswordEnv,
		PasswordCommand: u.PasswordCommand}
}

// IsAdmin reports whether the user at an index of Users is an administrator.
func (r OwnRegistry) IsAdmin(index int) bool { return index == 0 || r.Users[index].Admin }

const maxProjects, maxProjectName = 100, 63

// projectName matches one part of a repository's name, as in the OCI distribution specification.
var projectName = lazyRegexp(`^[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*$`)

// checkRegistryAccess validates who may pull from and push to the cluster's own registry.
func (v *validation) checkRegistryAccess(r OwnRegistry) {
	if r.Public != nil && *r.Public && r.PullCredentials != nil {
		v.reject("registry.public", "only one of the two fields", "a public registry needs no pullCredentials")
	}

	for i, user := range r.Users {
		at := fmt.Sprintf("registry.users[%d]", i)
		switch {
		case i == 0 && user.Projects != nil:
			v.reject(at+".projects", "an administrator without projects before this user",
				"the first user is an administrator, and can push to all projects")
		case i == 0 && !user.Admin && v.isSet(at+".admin"):
			v.reject(at+".admin", "an administrator before this user", "the first user is always an administrator")
		case user.Admin && user.Projects != nil:
			v.reject(at+".projects", "either admin or projects", "an administrator can push to all projects")
		case len(user.Projects) > maxProjects:
			v.reject(at+".projects", fmt.Sprintf("at most %d", maxProjects), "%d are listed", len(user.Projects))
		default:
			v.checkProjects(at+".projects", user.Projects)
		}
	}
}

func (v *validation) checkProjects(field string, projects []string) {
	for i, project := range projects {
		switch at := fmt.Sprintf("%s[%d]", field, i); {
		case len(project) > maxProjectName || !projectName().MatchString(project):
			v.wrongOrMissing(at, project, fmt.Sprintf("the first part of a repository's name, such as shop for "+
				"shop/web, in lower case and with at most %d characters", maxProjectName))
		case project == "library":
			v.reject(at, "another project, or admin: true", "library holds the mirrored official images of Docker Hub")
		case slices.Contains(projects[:i], project):
			v.reject(at, "", "%s is given twice", project)
		}
	}
}
