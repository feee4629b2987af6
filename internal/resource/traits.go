package resource

// Traits tell the engine and the agent how to treat a kind of resource. Every kind states them when it is registered in
// package kinds. The zero values of the first three fields are invalid, so none can be forgotten.
type Traits struct {
	Scope     Scope
	Risk      Risk
	UndoOrder UndoOrder
	// Passive is true if changing or removing the resource cannot by itself affect Pods or logins, and so needs no
	// rollout.
	Passive bool
}

// Valid reports whether all traits are stated.
func (t Traits) Valid() bool { return t.Scope != 0 && t.Risk != 0 && t.UndoOrder != 0 }

// Scope tells what a resource belongs to.
type Scope int

const (
	// ScopeHost is for resources that belong to the host that applies them.
	ScopeHost Scope = iota + 1
	// ScopeCluster is for resources, such as API objects, that remain when the host that applied them is removed.
	ScopeCluster
)

// Risk tells what applying a resource can cost. The engine never makes a destructive change after a failure among its
// prerequisites, or if the plan that the user saw did not announce it.
type Risk int

const (
	// RiskReversible is for resources whose changes lose nothing that Kubewright or Kubernetes cannot create again.
	RiskReversible Risk = iota + 1
	// RiskRestart is for resources that restart a service because of a state that can arise at any moment.
	RiskRestart
	// RiskPrune is for resources that stand for many API objects or releases, and can delete some. Each Change with the
	// action Delete is destructive.
	RiskPrune
	// RiskDestructive is for resources whose changes are all destructive: a later apply cannot undo them.
	RiskDestructive
)

// PlannedOnly reports whether a resource is skipped unless the plan shows a change of it. The limits on disruptions and
// the user's consent to deletions both follow from the plan.
func (r Risk) PlannedOnly() bool { return r == RiskRestart || r == RiskPrune }

// UndoOrder tells when a resource is undone, relative to the others on its host.
type UndoOrder int

const (
	// UndoNever is for resources that do not implement Undoer.
	UndoNever UndoOrder = iota + 1
	// UndoFirst is for running workloads (Pods), which depend on the other resources.
	UndoFirst
	// UndoInReverse is for resources that are undone in the reverse of the order in which they were applied.
	UndoInReverse
	// UndoLast is for resources that others need while they are undone.
	UndoLast
)
