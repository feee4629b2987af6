package owned

import "github.com/kubewright/kubewright/internal/resource"

// Restarts is the host's record of pending restarts, for programs that change resources without an agent. Agents use
// the same record, so each can complete the other's restarts. The record is read only once, so open it after acquiring
// the lock.
type Restarts struct {
	owned *List
	boot  string
}

// OpenRestarts opens the record.
func OpenRestarts(env *resource.Env) (Restarts, error) {
	boot, err := resource.BootID(env)
	return Restarts{NewList(env.Files), boot}, err
}

// Owe records a pending restart for each resource in others that a change triggers. Call it before making the change.
func (r Restarts) Owe(changes resource.ID, others []resource.Resource) error {
	return r.owned.Mark(changes, others, r.boot)
}

// Owed returns the resources that changed since reader was last restarted.
func (r Restarts) Owed(reader resource.Resource) ([]resource.ID, error) {
	return r.owned.Pending(reader, r.boot)
}

// Done records that reader was restarted.
func (r Restarts) Done(reader resource.ID) error { return r.owned.Unmark(reader) }
