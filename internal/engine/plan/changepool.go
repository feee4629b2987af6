package plan

import (
	"crypto/sha256"
	"io"
	"reflect"
	"slices"
	"sync"

	"github.com/kubewright/kubewright/internal/resource"
)

// changePool lets hosts share the memory of identical changes, which make up most of a large cluster's first plan.
// The zero value is ready to use. It is safe for concurrent use.
type changePool struct {
	mu     sync.Mutex
	latest map[string][]ResourceChange // by step name
	lines  sync.Map                    // diff lines by hash
	diffs  sync.Map                    // the latest *textDiff by resource.ID
}

// textDiff is a call of Resource.Diff whose result has lines of text.
type textDiff struct {
	of       resource.Resource
	observed resource.Observed
	changes  []resource.Change
}

// diff returns r.Diff(o). Texts are slow to mask and compare, so it reuses the previous host's result if it can.
func (p *changePool) diff(r resource.Resource, o resource.Observed) []resource.Change {
	latest, _ := p.diffs.Load(r.ID())
	cached, ok := latest.(*textDiff)
	sameInputs := ok && reflect.DeepEqual(cached.of, r) && reflect.DeepEqual(cached.observed, o)
	if sameInputs {
		return slices.Clone(cached.changes)
	}

	changes := r.Diff(o)
	hasTextDiff := slices.ContainsFunc(changes, func(c resource.Change) bool { return len(c.Lines) > 0 })
	if hasTextDiff {
		for i := range changes {
			changes[i].Lines = p.shareLines(changes[i].Lines)
		}
		p.diffs.Store(r.ID(), &textDiff{of: r, observed: o, changes: slices.Clone(changes)})
	}
	return changes
}

// share returns a list that equals the changes of a step: the previous host's list if that is the same, and otherwise a
// copy. Its elements must not be modified.
func (p *changePool) share(step string, changes []ResourceChange) []ResourceChange {
	if len(changes) == 0 {
		return changes
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.latest == nil {
		p.latest = map[string][]ResourceChange{}
	}
	if !reflect.DeepEqual(p.latest[step], changes) {
		p.latest[step] = slices.Clip(slices.Clone(changes))
	}
	return p.latest[step]
}

// shareLines returns the first diff that had the same lines.
func (p *changePool) shareLines(lines []string) []string {
	if len(lines) == 0 {
		return lines
	}
	hash := sha256.New()
	for _, l := range lines {
		_, _ = io.WriteString(hash, l+"\n") // writing to a hash never fails
	}
	shared, _ := p.lines.LoadOrStore([sha256.Size]byte(hash.Sum(nil)), lines)
	return shared.([]string)
}
