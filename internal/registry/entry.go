package registry

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// key names what can be pushed and deleted: a tag or a digest in a repository.
type key struct {
	Repository string `json:"repository"`
	Reference  string `json:"reference"`
}

func (k key) isTag() bool { return !strings.Contains(k.Reference, ":") }

func (k key) String() string {
	if k.isTag() {
		return k.Repository + ":" + k.Reference
	}
	return k.Repository + "@" + k.Reference
}

// entry is the last write to a key. Registries agree because all keep the greatest entry of each key.
type entry struct {
	key
	// Digest is that of a manifest. It is empty after a delete, which is remembered so that no peer brings it back.
	Digest string `json:"digest,omitempty"`
	// Time is in nanoseconds since 1970.
	Time int64 `json:"time"`
}

func compare(a, b entry) int {
	return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Digest, b.Digest))
}

// state is the greatest known entry of each key.
type state map[key]entry

func (s state) lacks(e entry) bool { return compare(e, s[e.key]) > 0 }

func (s state) merge(entries ...entry) {
	for _, e := range entries {
		if s.lacks(e) {
			s[e.key] = e
		}
	}
}

// missing is what has to be taken from a peer. The newest is first: somebody is likely to wait for it.
func (s state) missing(theirs []entry) []entry {
	list := slices.DeleteFunc(slices.Clone(theirs), func(e entry) bool { return !s.lacks(e) })
	slices.SortFunc(list, func(a, b entry) int { return compare(b, a) })
	return list
}

// write is an entry that beats the known one, even if that came from a clock that is ahead.
func (s state) write(k key, digest string, now time.Time) entry {
	return entry{k, digest, max(now.UnixNano(), s[k].Time+1)}
}

// push are the entries of a pushed manifest. Its digest has its own, so that it stays when the tag moves on.
func (s state) push(k key, digest string, now time.Time) []entry {
	list := []entry{s.write(key{k.Repository, digest}, digest, now)}
	if k.isTag() {
		list = append(list, s.write(k, digest, now))
	}
	return list
}

// remove are the entries that delete a tag, or a manifest with its tags and the digests of its children.
func (s state) remove(k key, children []string, now time.Time) (list []entry) {
	for _, e := range s {
		meant := e.key == k || e.Digest == k.Reference || slices.Contains(children, e.Reference)
		if meant && e.Repository == k.Repository && e.Digest != "" {
			gone := s.write(e.key, "", now)
			if e.isTag() && e.key != k { // only as it was seen: it may have moved on to another image
				gone.Time = e.Time + 1
			}
			list = append(list, gone)
		}
	}
	return list
}
