package plan

import (
	"cmp"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// Key identifies a change across hosts: steps with the same key share their canary and their count of failures. Keys
// are stored in pending checks, so changing one releases a held rollout.
type Key string

// The keys of the steps that drain a node, run the user's command before a reboot, and reboot a host.
const (
	DrainKey   Key = "drain"
	CommandKey Key = "run command"
	RebootKey  Key = "reboot"
)

// Configures reports whether the steps with a key apply something from the cluster file.
func (k Key) Configures() bool { return k != DrainKey && k != CommandKey && k != RebootKey }

// Scope states what a step acts on.
type Scope uint8

// The scopes.
const (
	HostScope    Scope = iota // the host on which the step runs
	NodeScope                 // the Node object of Step.TargetHost
	ClusterScope              // the cluster, for which the step's host only makes the requests
)

// Phase marks the steps that the loop treats specially.
type Phase uint8

// The phases.
const (
	MainPhase Phase = iota
	// KeysPhase stores the cluster's keys. No other step can succeed while a CA has expired.
	KeysPhase
	// CleanupPhase removes orphaned resources.
	CleanupPhase
	// RecordPhase stores the state of the whole cluster, so a limited plan omits it.
	RecordPhase
	// SuccessPhase is like RecordPhase, but runs only when all other work is done and verified.
	SuccessPhase
)

// NodeStep returns an empty step with which the executor acts on a Node object.
func NodeStep(executor string, key Key, node string) Step {
	s := Step{StepID: StepID{Host: executor, Name: string(key) + " " + node}, NodeKey: key}
	if node != executor {
		s.Target = node
	}
	return s
}

// Key returns the step's key. Except in NodeScope, it equals the name.
func (s *Step) Key() Key { return cmp.Or(s.NodeKey, Key(s.Name)) }

// Scope returns what the step acts on.
func (s *Step) Scope() Scope {
	switch {
	case s.NodeKey != "":
		return NodeScope
	case s.Group == "" && slices.ContainsFunc(s.Resources, func(r resource.Resource) bool { return ofCluster(r.ID()) }):
		return ClusterScope
	}
	return HostScope
}

// Find returns the step with a key that acts on a host or on its Node, or nil. The result points into steps.
func Find(steps []Step, target string, key Key) *Step {
	for i := range steps {
		if s := &steps[i]; s.TargetHost() == target && s.Key() == key {
			return s
		}
	}
	return nil
}
