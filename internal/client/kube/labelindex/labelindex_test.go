package labelindex_test

import (
	"fmt"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube/labelindex"
)

func TestCandidatesIncludeEachMatchOnce(t *testing.T) {
	sets := []labels.Set{nil, {"a": ""}, {"a": "1"}, {"a": "2", "b": "1"}, {"a": "1", "b": "2"}}
	objects := labelindex.Objects[int]{}
	selectors := labelindex.Selectors[string]{}
	for i, set := range sets {
		objects.Add("x", set, i)
	}

	for _, text := range []string{"", "a", "!a", "a=", "a=1", "a!=1", "a in (1,2)", "a notin (1)", "a=1,b=2", "a,b=1"} {
		s, err := labels.Parse(text)
		if err != nil {
			t.Fatal(err)
		}

		for _, namespaces := range [][]string{nil, {"x"}, {"y", "x", "x"}} {
			name := fmt.Sprint(text, namespaces)
			selectors.Add(namespaces, s, name)
			for i, set := range sets {
				asObject := lists.Count(objects.Candidates(namespaces, s), func(o int) bool { return o == i })
				asSelector := lists.Count(selectors.Candidates("x", set), func(n string) bool { return n == name })
				if s.Matches(set) && (asObject != 1 || asSelector != 1) {
					t.Errorf("%s finds {%v} %d times, and is found %d times", name, set, asObject, asSelector)
				}
			}
		}
	}
}

func TestCandidatesAreFew(t *testing.T) {
	for name, workload := range map[string]func(id string) (string, labels.Set){
		"one namespace": func(id string) (string, labels.Set) { return "x", labels.Set{"a": "1", "b": id, "c": "1"} },
		"equal labels":  func(id string) (string, labels.Set) { return id, labels.Set{"a": "1"} },
	} {
		objects := labelindex.Objects[int]{}
		selectors := labelindex.Selectors[int]{}
		for i := range 1000 {
			namespace, set := workload(fmt.Sprint(i))
			objects.Add(namespace, set, i)
			selectors.Add([]string{namespace}, set.AsSelector(), i)
		}

		namespace, set := workload("500")
		for _, got := range [][]int{objects.Candidates([]string{namespace}, set.AsSelector()),
			selectors.Candidates(namespace, set)} {
			if len(got) > 4 || !slices.Contains(got, 500) {
				t.Errorf("%s: got %v, want 500 and at most 3 others", name, got)
			}
		}
	}
}
