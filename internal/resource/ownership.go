package resource

// Ownership edits a host's records of what Kubewright installed.
type Ownership interface {
	// Transfer applies the claims, moves their records to the end of the list in the given order, and reports whether
	// that changes anything.
	Transfer(claims []Claim, dryRun bool) (changed bool, err error)
}

// Claim describes the record that a resource would have if Kubewright had installed it.
type Claim struct {
	ID ID `json:"id"`
	// Previous is the state that a removal restores. If it is nil, an existing record only changes its position.
	Previous *Observed `json:"previous,omitempty"`
	Resource *Encoded  `json:"resource,omitempty"`
}

// Records reads a host's records of what Kubewright installed.
type Records interface {
	// Installed returns the resources as they were last applied, or last found to be in effect.
	Installed() ([]Resource, error)
	// Busy reports whether another process holds the host's lock, and may be changing the host.
	Busy() bool
}
