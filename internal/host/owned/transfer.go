package owned

import (
	"reflect"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Transfer implements resource.Ownership.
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
			e.Previous = *c.Previous
			e.Found = false
		} else if i < 0 {
			continue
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
