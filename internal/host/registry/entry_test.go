package registry

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestHostsAgree checks that hosts converge after random pushes, deletes and partial copies, with wrong clocks and
// partial connectivity.
func TestHostsAgree(t *testing.T) {
	all := func(s state) []entry {
		return slices.SortedFunc(maps.Values(s), func(a, b entry) int {
			return strings.Compare(a.String(), b.String())
		})
	}

	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		hosts := make([]state, 2+r.IntN(3))
		for i := range hosts {
			hosts[i] = state{}
		}

		// Copy entries as the ledger does, without comparing them again.
		copies := func(to state, entries []entry) {
			for _, e := range to.missing(entries) {
				to[e.key] = e
			}
		}

		written := map[entry]bool{}
		replaced := map[entry]bool{}
		for range 40 {
			at, peer, known := hosts[r.IntN(len(hosts))], hosts[r.IntN(len(hosts))], state{}
			known.merge(slices.Concat(all(at), all(peer))...)
			now := time.Unix(r.Int64N(4), 0)
			digest := fmt.Sprint("sha256:", r.IntN(4))
			k := key{fmt.Sprint("app", r.IntN(2)), []string{"a", "b", digest}[r.IntN(3)]}
			var entries []entry
			switch r.IntN(4) {
			case 0:
				copies(at, all(peer)[:r.IntN(len(peer)+1)])
				continue
			case 1:
				entries = known.remove(k, nil, now)
				digest = ""
			default:
				entries = known.push(k, digest, now)
			}

			for _, e := range entries {
				written[e] = true
				replaced[known[e.key]] = true
			}

			copies(at, entries)
			if known.merge(entries...); known[k].Digest != digest {
				t.Fatalf("seed %d: %s is %q right after %q was written", seed, k, known[k].Digest, digest)
			}
		}

		for _, pair := range r.Perm(len(hosts) * len(hosts)) {
			copies(hosts[pair/len(hosts)], all(hosts[pair%len(hosts)]))
		}

		for _, h := range hosts {
			if !maps.Equal(h, hosts[0]) || len(h.missing(all(hosts[0]))) > 0 {
				t.Fatalf("seed %d: the hosts did not converge, or would keep copying", seed)
			}
		}

		for e := range written {
			if last := hosts[0][e.key]; !written[last] || replaced[last] {
				t.Fatalf("seed %d: %s was lost, or reverted to a value that a later write replaced", seed, e)
			}
		}
	}
}

func TestTokens(t *testing.T) {
	users := Users{"a": {Hash: []byte("1")}, "b": {Hash: []byte("1")}}
	now := time.Unix(100, 0)
	for token, want := range map[string]string{
		users.token("a", 100): "a", users.token("a", 99): "", users.token("", 100): "", users.token("c", 100): "",
		"b" + users.token("a", 100)[1:]: "", Users{"a": {Hash: []byte("old")}}.token("a", 100): "", "a": "",
	} {
		if got := users.bearer(token, now); got != want {
			t.Errorf("token %s belongs to %q; want %q", token, got, want)
		}
	}
}

func TestDeleteOfDigestSparesTagThatMovedOn(t *testing.T) {
	tag := key{"app", "latest"}
	here := state{}
	here.merge(here.push(tag, "sha256:old", time.Unix(1, 0))...)
	unseen := here.push(tag, "sha256:new", time.Unix(2, 0))
	if here.merge(here.remove(key{"app", "sha256:old"}, nil, time.Unix(3, 0))...); here[tag].Digest != "" {
		t.Error("the tag was not deleted with its image")
	}
	if here.merge(unseen...); here[tag].Digest != "sha256:new" {
		t.Error("deleting the old image also deleted the tag of the new one")
	}
}
