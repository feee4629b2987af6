package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
)

const allHosts = "all"

// Select returns the hosts that match any of the terms, in their original order. A term is "all", or the name of a
// host, a pool or a role, optionally after "host=", "pool=" or "role=". A term that matches no host is an error, and so
// is one whose meanings match different hosts.
func Select(hosts []v1alpha1.Host, terms []string) ([]v1alpha1.Host, error) {
	if len(terms) == 0 {
		return nil, errors.New("no hosts are selected; name hosts, pools or roles")
	}

	index := indexHosts(hosts)
	selected := map[string]bool{}
	for _, term := range terms {
		// A bare name can mean a host, a pool or a role. "all" and terms with a prefix are in the index unchanged.
		meanings := slices.DeleteFunc([]string{"host=" + term, "pool=" + term, "role=" + term, term},
			func(meaning string) bool { return index[meaning] == nil })
		if len(meanings) == 0 {
			return nil, fmt.Errorf("%q matches no host in the cluster file; choose from %s", term,
				words.List(SelectorTerms(hosts), 20))
		}

		names := index[meanings[0]]
		ambiguous := slices.ContainsFunc(meanings,
			func(other string) bool { return !slices.Equal(index[other], names) })
		if ambiguous {
			// If a host or pool is named "all", the last meaning is the ambiguous term itself. Suggest another way to
			// select every host.
			if term == allHosts {
				meanings[len(meanings)-1] = "a list of all roles"
			}
			return nil, fmt.Errorf("%q is ambiguous; write %s", term, strings.Join(meanings, " or "))
		}
		for _, name := range names {
			selected[name] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(hosts), func(h v1alpha1.Host) bool { return !selected[h.Name] }), nil
}

// SelectorTerms returns the names that Select knows: "all", then the pools and roles, then the hosts.
func SelectorTerms(hosts []v1alpha1.Host) []string {
	groups := map[string]bool{}
	for term := range indexHosts(hosts) {
		if kind, name, found := strings.Cut(term, "="); found && kind != "host" {
			groups[name] = true
		}
	}
	return slices.Concat([]string{allHosts}, slices.Sorted(maps.Keys(groups)), Names(hosts))
}

// indexHosts maps the terms "all", "host=NAME", "pool=NAME" and "role=NAME" to the names of the hosts that they select.
func indexHosts(hosts []v1alpha1.Host) map[string][]string {
	index := map[string][]string{}
	for _, h := range hosts {
		terms := []string{allHosts, "host=" + h.Name}
		if h.Pool != "" {
			terms = append(terms, "pool="+h.Pool)
		}
		for _, role := range h.Roles {
			terms = append(terms, "role="+string(role))
		}
		for _, term := range terms {
			index[term] = append(index[term], h.Name)
		}
	}
	return index
}
