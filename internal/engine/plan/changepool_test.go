package plan

import (
	"reflect"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

func TestOnlyEqualChangesAreShared(t *testing.T) {
	var pool changePool
	changes := func(path string) []ResourceChange {
		file := files.NewFile(path, "a\n")
		return []ResourceChange{{Resource: file.ID(), Changes: pool.diff(file, resource.PresentIf(false))}}
	}

	first := pool.share("a", changes("/a"))
	same := pool.share("a", changes("/a"))
	other := pool.share("a", changes("/b"))
	if !reflect.DeepEqual(same, changes("/a")) || !reflect.DeepEqual(other, changes("/b")) {
		t.Fatalf("sharing altered the changes: %+v, %+v", same, other)
	}
	if &first[0] != &same[0] || &first[0].Changes[0].Lines[0] != &other[0].Changes[0].Lines[0] {
		t.Error("equal changes or equal lines are stored twice")
	}
}

func TestDiffIsReusedOnlyForEqualInputs(t *testing.T) {
	public := files.NewFile("/a", "new\n")
	secret := files.NewFile("/a", "new\n")
	secret.Secret = true
	absent := resource.Observed{State: resource.Absent}
	old := resource.Observed{State: resource.Present, Text: "old\n", Values: map[string]string{"type": "file"}}
	var pool changePool
	for i, c := range []textDiff{{of: public, observed: absent}, {of: public, observed: absent},
		{of: secret, observed: absent}, {of: public, observed: old}, {of: files.NewFile("/a", "x\n"), observed: old}} {
		got := pool.diff(c.of, c.observed)
		want := c.of.Diff(c.observed)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("call %d: got %+v, want %+v", i, got, want)
		}
		got[0].Why = "modified by the caller"
	}
}
