// Package embedded holds the copies of kubewright-agent that "make build" and "make release" put into kubewright.
//
// The agents are never in the source tree. The Makefile adds them with "go build -overlay" (see tools/embedagents), so
// a build embeds exactly the agents that were just made for it, and a plain "go build" embeds none. Import this package
// only from main packages: a new agent recompiles every package that depends on it.
package embedded

import (
	"embed"
	"io/fs"
)

//go:embed agents
var files embed.FS

// Agents returns a directory with one packed agent for each embedded platform.
func Agents() fs.FS {
	dir, _ := fs.Sub(files, "agents") // fails only for an invalid path
	return dir
}
