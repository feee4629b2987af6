package lists

import (
	"errors"
	"reflect"
	"slices"
	"strconv"
	"testing"
)

func TestResultsKeepOrderAndLeaveTheInputUnchanged(t *testing.T) {
	items := []int{3, 4, 1, 3, 2}
	before := slices.Clone(items)
	even := func(n int) bool { return n%2 == 0 }
	negative := func(n int) bool { return n < 0 }
	for name, c := range map[string]struct{ got, want any }{
		"Map":                  {Map(items, strconv.Itoa), []string{"3", "4", "1", "3", "2"}},
		"Map of nothing":       {Map([]int{}, strconv.Itoa), []string(nil)},
		"Filter":               {Filter(items, even), []int{4, 2}},
		"Filter without match": {Filter(items, negative), []int(nil)},
		"Count":                {Count(items, even), 2},
		"First":                {First(items, even), 4},
		"First without match":  {First(items, negative), 0},
		"AppendNew":            {AppendNew([]int{1}, items...), []int{1, 3, 4, 2}},
	} {
		if !reflect.DeepEqual(c.got, c.want) {
			t.Errorf("%s: got %#v, want %#v", name, c.got, c.want)
		}
	}

	if !slices.Equal(items, before) {
		t.Errorf("the input changed to %v", items)
	}
}

func TestFindTellsAZeroItemFromNone(t *testing.T) {
	for item, want := range []bool{true, false} {
		if _, found := Find([]int{item}, func(n int) bool { return n == 0 }); found != want {
			t.Errorf("found 0 in [%d]: %t", item, found)
		}
	}
}

func TestTryMapStopsAtTheFirstError(t *testing.T) {
	if got, err := TryMap([]string{"2", "1"}, strconv.Atoi); err != nil || !slices.Equal(got, []int{2, 1}) {
		t.Errorf("TryMap([2 1], Atoi) = %v, %v; want [2 1]", got, err)
	}
	got, err := TryMap([]string{"1", "x", "99999999999999999999"}, strconv.Atoi)
	if got != nil || !errors.Is(err, strconv.ErrSyntax) {
		t.Errorf("got %v, %v; want only a syntax error", got, err)
	}
}
