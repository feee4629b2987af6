package records

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// Read returns the state of the record on a host, and its content if it is intact.
func (f File) Read(env *resource.Env) (facts.RecordState, []byte) {
	content, err := resource.ReadUpTo(env, f.Path, int64(limited.Records))
	if errors.Is(err, fs.ErrNotExist) {
		return facts.RecordAbsent, nil
	}
	if err == nil {
		err = f.check(content)
	}

	switch {
	case errors.Is(err, errNewer):
		return facts.RecordNewer, nil
	case err != nil:
		return facts.RecordDamaged, nil
	}
	return facts.RecordIntact, content
}

// Explain describes a record that is lost or newer. The remedy may be empty.
func (f File) Explain(state facts.RecordState) (message, remedy string) {
	if state == facts.RecordNewer {
		return f.Path + " was written by a later release of Kubewright", "Use that release"
	}
	return fmt.Sprintf("%s is damaged: %s", f.Path, f.IfLost), f.Remedy
}

// Found holds the records of a host, by path.
type Found struct {
	// States omits the absent records.
	States map[string]facts.RecordState
	// Contents holds only the intact records.
	Contents map[string][]byte
}

// ReadAll reads the records of a host. It returns an error only for an Essential record that exists and is not intact.
func ReadAll(env *resource.Env) (Found, error) {
	found := Found{States: map[string]facts.RecordState{}, Contents: map[string][]byte{}}
	var failures []error
	for _, f := range All() {
		state, content := f.Read(env)
		if state == facts.RecordAbsent {
			continue
		}

		found.States[f.Path] = state
		if state == facts.RecordIntact {
			found.Contents[f.Path] = content
		} else if f.Policy == Essential {
			message, remedy := f.Explain(state)
			failures = append(failures, fmt.Errorf("%s. %s", message, remedy))
		}
	}
	return found, errors.Join(failures...)
}
