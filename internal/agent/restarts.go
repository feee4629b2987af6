package agent

import "github.com/kubewright/kubewright/internal/resource"

// Restarts is the machine's record of restarts that are owed, for a program that changes resources without an agent.
// Agents use the same record, so either finishes what the other left. It is read once: open it after taking the lock.
type Restarts struct {
	owned *ownedList
	boot  string
}

// OpenRestarts opens the record.
func OpenRestarts(env *resource.Env) (Restarts, error) {
	boot, err := bootID(env)
	return Restarts{&ownedList{files: env.Files}, boot}, err
}

// Owe records, before a resource changes, which of some others it triggers.
func (r Restarts) Owe(changes resource.ID, others []resource.Resource) error {
	return r.owned.mark(changes, others, r.boot)
}

// Owed are the resources that changed without a reader having been restarted since.
func (r Restarts) Owed(reader resource.Resource) ([]resource.ID, error) {
	return r.owned.pending(reader, r.boot)
}

// Done records that a reader was restarted.
func (r Restarts) Done(reader resource.ID) error { return r.owned.unmark(reader) }
