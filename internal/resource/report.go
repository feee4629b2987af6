package resource

import (
	"context"
	"encoding/json"
	"fmt"
)

// Report collects information for users, without comparing it to a desired state. Like a resource, it is sent to the
// agent as JSON, and its result comes back as JSON.
type Report interface {
	// ID identifies the subject of the report: {"certificates", "machine"}.
	ID() ID
	// Look collects the information. An error means that the result is unknown, not that the subject is absent.
	Look(ctx context.Context, env *Env) (any, error)
}

// Found holds the results and errors of reports, keyed by ID.String.
type Found struct {
	Values map[string]json.RawMessage `json:"values,omitempty"`
	Failed map[string]string          `json:"failed,omitempty"`
}

// Add records the result or error of a report.
func (f *Found) Add(id ID, value any, err error) {
	if err == nil {
		var b []byte
		if b, err = json.Marshal(value); err == nil {
			if f.Values == nil {
				f.Values = map[string]json.RawMessage{}
			}
			f.Values[id.String()] = b
			return
		}
	}
	if f.Failed == nil {
		f.Failed = map[string]string{}
	}
	f.Failed[id.String()] = err.Error()
}

// Get decodes the result of a report. If there is no usable result, it returns the reason.
func (f Found) Get(id ID, into any) (why string) {
	b, there := f.Values[id.String()]
	switch why, failed := f.Failed[id.String()]; {
	case failed:
		return why
	case !there:
		return "not checked"
	}
	if err := json.Unmarshal(b, into); err != nil {
		return fmt.Sprintf("cannot decode the result of %s: %v", id, err)
	}
	return ""
}
