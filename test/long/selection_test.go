package main

import (
	"strings"
	"testing"
	"time"
)

func day(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }

func exampleTests() []assessment {
	return assess(
		[]test{{Name: "new", Bundle: "a"}, {Name: "old", Bundle: "b"}, {Name: "never", Bundle: "a"}, {Name: "rebased"},
			{Name: "failed", Bundle: "b"}},
		record{"new": {"2", time.Minute}, "old": {"1", time.Minute}, "rebased": {"lost", time.Hour},
			"failed": {failedMark, time.Minute}},
		map[string]commitInfo{"1": {committed: day(1)}, "2": {committed: day(9)}})
}

func TestSelectionAndOrder(t *testing.T) {
	all := exampleTests()
	for name, c := range map[string]struct {
		tests []assessment
		want  string
	}{
		"by urgency":        {all, "failed never rebased old new"},
		"grouped by bundle": {runOrder(all), "failed never new rebased old"},
		"within 2 minutes":  {selectWithin(all, 2*time.Minute), "failed old"},
		"within 11 minutes": {selectWithin(all, 11*time.Minute), "failed never"},
	} {
		var names []string
		for _, a := range c.tests {
			names = append(names, a.Name)
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAgeIsThatOfTheTestedCommit(t *testing.T) {
	want := map[string]string{"failed": "-", "never": "-", "rebased": "unknown", "old": "9 days", "new": "24 hours"}
	for _, a := range exampleTests() {
		if got := a.age(day(10)); !strings.HasPrefix(got, want[a.Name]) {
			t.Errorf("the age of %s is %q, want %q", a.Name, got, want[a.Name])
		}
	}
}
