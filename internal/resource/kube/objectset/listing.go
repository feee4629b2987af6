package objectset

import (
	"crypto/sha256"
	"encoding/base64"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// Listing is a set of objects, as short hashes. Each entry must know the objects of all other entries, and their full
// names would fill the agent's requests. A collision can only keep an object from being deleted.
type Listing []string

// nameHashSize is the length of the first part of an item of a Listing, which identifies the kind and name. The second
// part identifies the namespace.
const nameHashSize = 12

// ListingOf returns the set of the given objects.
func ListingOf(objects []Object) Listing { return listingOf(refsOf(objects)) }

func listingOf(refs []kube.Ref) Listing {
	var l Listing
	for _, r := range refs {
		l = append(l, hashOf(r))
	}
	return l
}

func hashOf(r kube.Ref) string {
	name := sha256.Sum256([]byte(kindName(r) + "/" + r.Name))
	namespace := sha256.Sum256([]byte(r.Namespace))
	return base64.RawStdEncoding.EncodeToString(append(name[:nameHashSize*3/4], namespace[:6]...))
}

// contains returns a function that reports whether the set has an object. An object without a namespace is
// cluster-scoped, and matches whichever namespace an entry gave it.
func (l Listing) contains() func(kube.Ref) bool {
	set := map[string]bool{}
	for _, hash := range l {
		set[hash] = true
		set[hash[:min(len(hash), nameHashSize)]] = true
	}
	return func(r kube.Ref) bool {
		if r.Namespace == "" {
			return set[hashOf(r)[:nameHashSize]]
		}
		return set[hashOf(r)]
	}
}

// Namesakes returns, for each list of objects, the objects of the other lists that have the same kind and name as one
// of its own. See Entry.Namesakes.
func Namesakes(entries [][]Object) [][]Object {
	nameOf := func(o Object) identity { return identity{GroupKind: groupKind(o.Ref), name: o.Ref.Name} }
	byName := map[identity]map[int][]Object{} // by kind and name, then by index in entries
	for i, objects := range entries {
		for _, o := range objects {
			if byName[nameOf(o)] == nil {
				byName[nameOf(o)] = map[int][]Object{}
			}
			byName[nameOf(o)][i] = append(byName[nameOf(o)][i], Object{Ref: o.Ref, Source: o.Source})
		}
	}

	namesakes := make([][]Object, len(entries))
	for i, objects := range entries {
		done := map[identity]bool{}
		for _, o := range objects {
			name := nameOf(o)
			if done[name] {
				continue
			}
			done[name] = true

			for other := range entries {
				if other != i {
					namesakes[i] = append(namesakes[i], byName[name][other]...)
				}
			}
		}
	}
	return namesakes
}
