package container

import (
	"slices"
	"strings"
	"testing"
)

func TestLinesOfDocker(t *testing.T) {
	got := containerLines(strings.NewReader(`{"log":"a long ","stream":"stdout","time":"2026-01-01T00:00:00Z"}
{"log":"\"other\"\n","stream":"stderr","time":"2026-01-01T00:00:00Z"}
{"log":"line\n","stream":"stdout","time":"2026-01-01T00:00:00Z"}
{"log":"cut
`))
	if want := []string{`"other"`, "a long line", `{"log":"cut`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
