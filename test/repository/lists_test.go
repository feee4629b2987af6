package repository

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestListsArePaged keeps every list of Kubernetes objects in Client.Visit. An unpaged list of a large cluster times
// out, or exhausts the memory of the agent and the API server.
func TestListsArePaged(t *testing.T) {
	const client = "internal/client/kube/"
	rules := []struct {
		pattern *regexp.Regexp
		allowed []string
	}{
		// client-go needs these options for every list and watch.
		{regexp.MustCompile(`\bListOptions\b`), nil},
		{regexp.MustCompile(`"k8s\.io/client-go/(discovery|dynamic|informers|kubernetes|metadata|tools/(cache|pager))`),
			[]string{client + "kube.go"}},
		{regexp.MustCompile(`\brest\.\w*(RESTClient|HTTPClient|NewRequest)`), []string{client + "kube.go"}},
		{regexp.MustCompile(`\b(c\.rest|reader|bulkReader)\.(Get|Verb)\(`),
			[]string{client + "decode.go", client + "discovery.go"}},
		// typed.go reads single objects, and refuses an empty name.
		{regexp.MustCompile(`\bc\.request\(ctx, \w+, \w+\)`), []string{client + "list.go", client + "typed.go"}},
	}

	// The programs in bundle/own run in the cluster, and do not use this client.
	exempt := regexp.MustCompile(`_test\.go$|test/|/testdata/|^internal/bundle/own/`)
	for _, file := range trackedFiles(t, "cmd/*.go", "internal/*.go") {
		if exempt.MatchString(file) {
			continue
		}
		content := string(readFile(t, file))
		if !strings.Contains(content, `"k8s.io/`) && !strings.HasPrefix(file, client) {
			continue
		}
		for _, rule := range rules {
			if use := rule.pattern.FindString(content); use != "" && !slices.Contains(rule.allowed, file) {
				t.Errorf("%s uses %s, which can list objects without paging; use Client.Visit", file, use)
			}
		}
	}
}
