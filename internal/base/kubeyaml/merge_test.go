package kubeyaml

import (
	"fmt"
	"reflect"
	"testing"
)

func TestMergeCombinesObjectsAndReplacesOtherValues(t *testing.T) {
	type fields = map[string]any
	for _, c := range []struct{ base, override, want any }{
		{fields{"a": 1, "b": 1}, fields{"b": 2}, fields{"a": 1, "b": 2}},
		{map[string]string{"a": "1"}, fields{"b": 2}, fields{"a": "1", "b": 2}},
		{"text", fields{"b": 2}, fields{"b": 2}},
		{fields{"a": 1}, nil, nil},
		{[]any{1}, []any{2}, []any{2}},
	} {
		before := fmt.Sprint(c.base, c.override)
		got := Merge(fields{"x": c.base}, fields{"x": c.override})
		if want := (fields{"x": c.want}); !reflect.DeepEqual(got, want) {
			t.Errorf("merging %s: got %v, want %v", before, got, want)
		}
		if after := fmt.Sprint(c.base, c.override); after != before {
			t.Errorf("the arguments changed from %s to %s", before, after)
		}
	}
}
