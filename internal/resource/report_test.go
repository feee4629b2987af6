package resource_test

import (
	"encoding/json"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
)

func TestFound(t *testing.T) {
	var f resource.Found
	id := resource.ID{Kind: "nodes", Name: "cluster"}
	var got []string
	if why := f.Get(id, &got); why == "" {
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
	if why := there.Get(id, &got); why != "" || len(got) != 1 {
		t.Errorf("after a JSON round trip: %v, %s", got, why)
	}
}
