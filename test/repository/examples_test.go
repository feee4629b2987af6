package repository

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/manual"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

// A cluster file without kubernetesVersion follows the newest bundle in the store. The examples therefore set it, and
// it must be the default version: the manual's commands fetch that bundle, and the tests of the examples run with it.
func TestExampleClusterFilesSetTheDefaultVersion(t *testing.T) {
	releases, err := build.Releases("")
	if err != nil {
		t.Fatal(err)
	}
	want := "\nkubernetesVersion: " + releases[0].Kubernetes

	clusterFile := regexp.MustCompile("(?ms)^apiVersion: kubewright\\.dev/.*?(^```|\\z)")
	examples := 0
	for _, name := range trackedFiles(t, "*.md", "docs", ":!docs/pictures") {
		for _, example := range clusterFile.FindAllString(string(readFile(t, name)), -1) {
			examples++
			if !strings.Contains(example, want+"\n") && !strings.Contains(example, want+" ") {
				t.Errorf("%s has a cluster file without the line %q", name, strings.TrimSpace(want))
			}
		}
	}
	if examples == 0 {
		t.Error("found no example cluster files")
	}
}

func TestMessagesLinkToExistingPages(t *testing.T) {
	for _, sentence := range []string{manual.SeeDisasters, manual.SeeInconsistentEtcd} {
		_, link, found := strings.Cut(sentence, "/blob/main/")
		if !found {
			t.Fatalf("%q does not name a page of the manual", sentence)
		}

		page, anchor, _ := strings.Cut(link, "#")
		heading := "# " + strings.ReplaceAll(anchor, "-", " ")
		if !strings.Contains(strings.ToLower(string(readFile(t, page))), heading) {
			t.Errorf("%s has no heading for %q", page, sentence)
		}
	}
}
