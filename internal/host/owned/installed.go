package owned

import (
	"bytes"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// latest returns the specification that a run last applied, or found to be in effect.
func (e Entry) latest() resource.Encoded {
	if e.Confirmed != nil {
		return *e.Confirmed
	}
	return e.Resource
}

// confirm notes that a specification is in effect, and reports whether that changes the entry.
func (e *Entry) confirm(spec resource.Encoded) bool {
	if bytes.Equal(e.latest().Spec, spec.Spec) {
		return false
	}
	e.Confirmed = nil
	if !bytes.Equal(e.Resource.Spec, spec.Spec) {
		e.Confirmed = &spec
	}
	return true
}

// Installed returns the resources that the host should have according to its records. It reads the file on every call,
// because other processes change it.
func Installed(files resource.Files) ([]resource.Resource, error) {
	var entries []Entry
	if err := NewList(files).read(ListFile, &entries); err != nil {
		return nil, err
	}
	return lists.TryMap(entries, func(e Entry) (resource.Resource, error) { return kinds.Decode(e.latest()) })
}

// Superseded returns the recorded resource with the ID of r if its specification differs from r's, and otherwise nil.
func (l *List) Superseded(r resource.Resource) (resource.Resource, error) {
	entry, err := l.Entry(r.ID())
	if entry == nil {
		return nil, err
	}
	encoded, err := resource.Encode(r)
	if err != nil || bytes.Equal(entry.latest().Spec, encoded.Spec) {
		return nil, err
	}
	return kinds.Decode(entry.latest())
}
