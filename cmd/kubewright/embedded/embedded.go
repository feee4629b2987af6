// Package embedded holds the copy of kubewright-agent that "make build" puts into kubewright.
//
// Only the build tag "embedagent" includes it, so that a plain "go build" neither needs the file nor picks up a stale
// one. Import this package only from main packages: the tag recompiles every package that depends on it.
package embedded

// Agent returns the content of the agent's executable, or "" if the program was built without it.
func Agent() string { return agent }
