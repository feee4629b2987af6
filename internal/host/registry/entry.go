package registry

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// key identifies a tag or a digest in a repository. Pushes and deletes operate on keys.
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

// entry records the last write to a key. Registries converge because each keeps the newest entry for every key, as
// ordered by compare.
type entry struct {
	key
	// Digest is the manifest digest. It is empty for a delete, which is kept as a tombstone so that a peer cannot bring
	// the image back.
	Digest string `json:"digest,omitempty"`
	// Time is the time of the write in Unix nanoseconds.
	Time int64 `json:"time"`
}

func compare(a, b entry) int {
	return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Digest, b.Digest))
}

// state holds the newest known entry for each key.
type state map[key]entry

func (s state) lacks(e entry) bool { return compare(e, s[e.key]) > 0 }

func (s state) merge(entries ...entry) {
	for _, e := range entries {
		if s.lacks(e) {
			s[e.key] = e
		}
	}
}

// missing returns the entries of a peer that s lacks. The newest come first, because clients are most likely to be
// waiting for them.
func (s state) missing(theirs []entry) []entry {
	list := slices.DeleteFunc(slices.Clone(theirs), func(e entry) bool { return !s.lacks(e) })
	slices.SortFunc(list, func(a, b entry) int { return compare(b, a) })
	return list
}

// write returns an entry that supersedes the known one, even if that one came from a host whose clock is ahead.
func (s state) write(k key, digest string, now time.Time) entry {
	return entry{k, digest, max(now.UnixNano(), s[k].Time+1)}
}

// push returns the entries for a pushed manifest. The digest gets its own entry, so that the manifest is kept when the
// tag moves.
func (s state) push(k key, digest string, now time.Time) []entry {
	list := []entry{s.write(key{k.Repository, digest}, digest, now)}
	if k.isTag() {
		list = append(list, s.write(k, digest, now))
	}
	return list
}

// remove returns the entries that delete a tag, or that delete a manifest together with its tags and child manifests.
func (s state) remove(k key, children []string, now time.Time) (list []entry) {
	for _, e := range s {
		meant := e.key == k || e.Digest == k.Reference || slices.Contains(children, e.Reference)
		if meant && e.Repository == k.Repository && e.Digest != "" {
			gone := s.write(e.key, "", now)
			if e.isTag() && e.key != k { // delete only the observed value: the tag may have moved since
				gone.Time = e.Time + 1
			}
			list = append(list, gone)
		}
	}
	return list
}
