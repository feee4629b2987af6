package plan

import (
	"crypto/sha256"
	"io"
	"reflect"
	"slices"
	"sync"
)

// changePool lets hosts share the memory of identical changes, which make up most of a large cluster's first plan.
// The zero value is ready to use. It is safe for concurrent use.
type changePool struct {
	mu     sync.Mutex
	latest map[string][]ResourceChange    // by step name
	lines  map[[sha256.Size]byte][]string // diff lines by hash
}

// share returns a list that equals the changes of a step. Its elements must not be modified.
func (p *changePool) share(step string, changes []ResourceChange) []ResourceChange {
	if len(changes) == 0 {
		return changes
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.latest == nil {
		p.latest, p.lines = map[string][]ResourceChange{}, map[[sha256.Size]byte][]string{}
	}
	if !reflect.DeepEqual(p.latest[step], changes) {
		for _, r := range changes {
			for i := range r.Changes {
				r.Changes[i].Lines = p.shareLines(r.Changes[i].Lines)
			}
		}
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
	key := [sha256.Size]byte(hash.Sum(nil))
	if p.lines[key] == nil {
		p.lines[key] = lines
	}
	return p.lines[key]
}
