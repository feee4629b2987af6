package owned

import (
	"reflect"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Transfer implements resource.Ownership. It applies the claims to the records, deletes the saved files that no record
// needs afterwards, and reports whether the records change. With dryRun, it writes nothing.
func (l *List) Transfer(claims []resource.Claim, dryRun bool) (changed bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return false, err
	}

	entries := transferred(l.entries, claims)
	changed = !reflect.DeepEqual(entries, l.entries)
	if !changed || dryRun {
		return changed, nil
	}

	// The saved copies include private keys, which must not outlive the host's role.
	needed := savedDigests(entries)
	for digest := range savedDigests(l.entries) {
		if !needed[digest] {
			if err := l.files.Remove(keptPath(digest)); err != nil {
				return false, err
			}
		}
	}

	if err := l.write(ListFile, entries); err != nil {
		return false, err
	}
	l.entries = entries
	return true, nil
}

// transferred returns a copy of entries in which the claimed ones are at the end, in the order of the claims. A claim
// with a resource and a previous state creates or replaces its entry; any other claim only moves an existing one.
func transferred(entries []Entry, claims []resource.Claim) []Entry {
	entries = slices.Clone(entries)
	for _, c := range claims {
		e := Entry{ID: c.ID}
		i := slices.IndexFunc(entries, func(e Entry) bool { return e.ID == c.ID })
		if i >= 0 {
			e = entries[i]
			entries = slices.Delete(entries, i, i+1)
		}

		if c.Previous != nil && c.Resource != nil {
			e.Resource = *c.Resource
			e.Confirmed = nil
			e.Previous = *c.Previous
			e.Found = false
		} else if i < 0 {
			continue // there is no entry to move
		}
		entries = append(entries, e)
	}
	return entries
}

// savedDigests returns the digests of the files that the entries would restore.
func savedDigests(entries []Entry) map[string]bool {
	digests := map[string]bool{}
	for _, e := range entries {
		for _, value := range e.Previous.Values {
			if strings.HasPrefix(value, "sha256:") {
				digests[value] = true
			}
		}
	}
	return digests
}
