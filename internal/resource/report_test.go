package resource_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
)

func TestFound(t *testing.T) {
	var f resource.Found
	id := resource.ID{Kind: "nodes", Name: "cluster"}
	var got []string
	if why := f.Decode(id, &got); why == "" {
		t.Error("Get succeeded for a report that never ran")
	}

	f.Add(id, []string{"a"}, nil)
	b, err := json.Marshal(f)
	if err != nil {
		t.Fatal(err)
	}

	var there resource.Found
	if err := json.Unmarshal(b, &there); err != nil {
		t.Fatal(err)
	}
	if why := there.Decode(id, &got); why != "" || len(got) != 1 {
		t.Errorf("after a JSON round trip: %v, %s", got, why)
	}
}

func TestFitFailsOnlyTheLargestResults(t *testing.T) {
	sizes := map[string]int{"small": 10, "medium": 60, "large": 70, "huge": 500}
	var found resource.Found
	for name, size := range sizes {
		found.Add(resource.ID{Kind: "text", Name: name}, strings.Repeat("x", size), nil)
	}

	found.Fit(100)
	for name, size := range sizes {
		var text string
		why := found.Decode(resource.ID{Kind: "text", Name: name}, &text)
		if (size <= 60 && len(text) != size) || (size > 60 && !strings.Contains(why, "too much to send")) {
			t.Errorf("%s: got %d bytes, %q", name, len(text), why)
		}
	}
}
