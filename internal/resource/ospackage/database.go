package ospackage

import (
	"context"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// database is dpkg or rpm. It knows what is installed and what depends on it, and needs no package source.
type database interface {
	// list has packages by name without architecture.
	list(ctx context.Context) (map[string]packageState, error)
	// refuses tries the removal of packages without doing it, and names those of them that it would not remove.
	refuses(ctx context.Context, names []string) ([]string, error)
	// remove removes packages, and the configuration of some of them.
	remove(ctx context.Context, names, purge []string) error
}

func databaseOf(manager string, env *resource.Env) database {
	if manager == "dnf" || manager == "zypper" {
		return rpm{env}
	}
	return dpkg{env}
}

// packageState is what a database knows of a package; zero if nothing.
type packageState struct {
	version string
	status  string // in dpkg's words: "installed", "config-files", "half-installed", "unpacked", …
	// pinned says that somebody put it on hold, or installed it for a second architecture.
	pinned bool
}

func (s packageState) installed() bool {
	return s.status == "installed" || strings.HasPrefix(s.status, "triggers-")
}

// present says whether there is more of it than its configuration.
func (s packageState) present() bool { return s.status != "" && s.status != "config-files" }

// remains says whether there is more of it than before it came.
func (s packageState) remains(hadConfig bool) bool {
	return s.present() || s.status != "" && !hadConfig
}
