package resource

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// ReportOf collects information of the type T, without comparing it to a desired state. Like a resource, it is sent to
// the agent as JSON, and its result comes back as JSON.
type ReportOf[T any] interface {
	Report
	// Look collects the information. An error means that the result is unknown, not that the subject is absent.
	Look(ctx context.Context, env *Env) (T, error)
}

// Report is a ReportOf any type, for requests that hold several.
type Report interface {
	// ID identifies the subject of the report: {"certificates", "machine"}.
	ID() ID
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
	f.fail(id.String(), err.Error())
}

// Fit replaces the largest results with errors until the others have at most limit bytes, so that one large result
// does not keep the others from being sent.
func (f *Found) Fit(limit int) {
	total := 0
	for _, value := range f.Values {
		total += len(value)
	}
	for total > limit {
		largest := slices.MaxFunc(slices.Sorted(maps.Keys(f.Values)),
			func(a, b string) int { return cmp.Compare(len(f.Values[a]), len(f.Values[b])) })
		size := len(f.Values[largest])
		delete(f.Values, largest)
		f.fail(largest, fmt.Sprintf("the result has %d bytes, which is too much to send to the workstation", size))
		total -= size
	}
}

func (f *Found) fail(id, why string) {
	if f.Failed == nil {
		f.Failed = map[string]string{}
	}
	f.Failed[id] = why
}

// Get decodes the result of a report. If there is no usable result, it returns the reason.
func (f Found) Get[T any](r ReportOf[T], into *T) (why string) { return f.Decode(r.ID(), into) }

// Decode is like Get, for callers that do not know the report's type.
func (f Found) Decode(id ID, into any) (why string) {
	b, found := f.Values[id.String()]
	switch why, failed := f.Failed[id.String()]; {
	case failed:
		return why
	case !found:
		return "not checked"
	}
	if err := json.Unmarshal(b, into); err != nil {
		return fmt.Sprintf("cannot decode the result of %s: %v", id, err)
	}
	return ""
}
