package plan

import (
	"reflect"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
)

func TestOnlyEqualChangesAreShared(t *testing.T) {
	changes := func(disturbs bool) []ResourceChange {
		return []ResourceChange{{Changes: []resource.Change{{Lines: []string{"+a"}, Disturbs: disturbs}}}}
	}
	var pool changePool
	first, same := pool.share("a", changes(false)), pool.share("a", changes(false))
	other := pool.share("a", changes(true))
	if !reflect.DeepEqual(same, changes(false)) || !reflect.DeepEqual(other, changes(true)) {
		t.Fatalf("sharing altered the changes: %+v, %+v", same, other)
	}
	if &first[0] != &same[0] || &first[0].Changes[0].Lines[0] != &other[0].Changes[0].Lines[0] {
		t.Error("equal changes or equal lines are stored twice")
	}
}
