package facts

import (
	"slices"
)

// AdoptionFile exists on every host of a cluster whose adoption is unfinished. It holds an AdoptionRecord as JSON.
const AdoptionFile = "/var/lib/kubewright/adoption.json"

// AdoptionRecord is the content of AdoptionFile.
type AdoptionRecord struct {
	Stage AdoptionStage `json:"stage"`
}

// AdoptionStage is the progress of an adoption on one host. It is empty if no adoption is in progress.
type AdoptionStage string

// The stages, in order.
const (
	AdoptionClaimed   AdoptionStage = "claimed"   // no service has changed, and the adoption can be aborted
	AdoptionCommitted AdoptionStage = "committed" // the workstation has a tested backup
	AdoptionWaiting   AdoptionStage = "waiting"   // the host waits for its turn
	AdoptionChanging  AdoptionStage = "changing"  // the host's services are being replaced
	AdoptionChanged   AdoptionStage = "changed"   // the host has passed its test
	AdoptionFinishing AdoptionStage = "finishing" // all hosts have passed their tests
)

func (s AdoptionStage) index() int {
	return slices.Index([]AdoptionStage{AdoptionClaimed, AdoptionCommitted, AdoptionWaiting, AdoptionChanging,
		AdoptionChanged, AdoptionFinishing}, s)
}

// Valid reports whether s is one of the stages.
func (s AdoptionStage) Valid() bool { return s.index() >= 0 }

// Before reports whether an adoption is in progress, and has not reached the given stage.
func (s AdoptionStage) Before(other AdoptionStage) bool {
	return s.Valid() && s.index() < other.index()
}
