package renewal

import (
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// ResultPath is the file on a host that holds its Result.
const ResultPath = resource.Dir + "/renewal-result.json"

// Result describes the runs of the renewal timer. A run also succeeds if no certificate was due.
type Result struct {
	// LastSuccess is the end of the last run without an error, or zero if there was none.
	LastSuccess time.Time `json:"lastSuccess,omitzero"`
	// Failed is true if the last run had an error.
	Failed bool `json:"failed,omitempty"`
}

func resultRecord() resource.Record[Result] {
	return resource.Record[Result]{Path: ResultPath, IfRemoved: "renewal counts as overdue until its next run"}
}

// ReadResult returns the host's Result, which is zero before the first run.
func ReadResult(env *resource.Env) (Result, error) { return resultRecord().Read(env) }

// RecordResult stores the outcome of a call of Run.
func RecordResult(env *resource.Env, outcome error) error {
	if outcome == nil {
		return resultRecord().Write(env, Result{LastSuccess: env.Kernel.Now()})
	}
	earlier, _ := ReadResult(env) // a damaged record is replaced, and counts as no success
	return resultRecord().Write(env, Result{LastSuccess: earlier.LastSuccess, Failed: true})
}
