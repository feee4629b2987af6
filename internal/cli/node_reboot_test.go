package cli

import (
	"strings"
	"testing"
	"time"
)

func TestRebootFlags(t *testing.T) {
	for _, c := range []struct {
		flags  rebootFlags
		names  []string
		hasRun bool
		want   string
	}{
		{flags: rebootFlags{}, want: "exactly one"},
		{flags: rebootFlags{all: true}, names: []string{"w1"}, want: "exactly one"},
		{flags: rebootFlags{cancel: true, command: "x"}, hasRun: true, want: "--cancel"},
		{flags: rebootFlags{all: true}, hasRun: true, want: "empty"},
		{flags: rebootFlags{all: true, command: strings.Repeat("x", maxRebootCommand+1)}, hasRun: true, want: "64 KiB"},
		{flags: rebootFlags{needed: true}, want: "--timeout"},
		{flags: rebootFlags{timeout: time.Second}, names: []string{"w1"}},
	} {
		err := c.flags.validate(c.names, c.hasRun)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
