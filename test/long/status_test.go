package main

import (
	"slices"
	"testing"
	"time"
)

func TestOrderOfUrgency(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	changes := map[string]change{"old": {day(1), []string{"a/x.go"}}, "new": {day(2), []string{"a/x.go"}}}
	var tests []test
	rows := record{}
	for _, c := range []struct{ name, commit, covers string }{
		{"current-new", "new", "b"}, {"current-old", "old", "b"}, {"stale-new", "new", "a"}, {"stale-old", "old", "a"},
		{"never", neverMark, "b"}, {"rebased", "lost", "b"}, {"failed", failedMark, "b"},
	} {
		tests, rows[c.name] = append(tests, test{Name: c.name, Covers: []string{c.covers}}), row{commit: c.commit}
	}
	var got []string
	for _, a := range byUrgency(assess(tests, rows, changes)) {
		got = append(got, a.state.String()+" "+a.Name)
	}
	want := []string{"failed failed", "stale never", "stale rebased", "stale stale-old", "stale stale-new",
		"current current-old", "current current-new"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestFits(t *testing.T) {
	for _, c := range []struct {
		state               state
		duration, remaining time.Duration
		want                bool
	}{
		{stale, time.Minute, 2 * time.Minute, true},
		{stale, 3 * time.Minute, 2 * time.Minute, false},
		{stale, 0, 2 * time.Minute, false},
		{stale, 0, assumedDuration, true},
		{failed, time.Minute, 2 * time.Minute, true},
	} {
		if got := (assessment{state: c.state, duration: c.duration}).fits(c.remaining); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
