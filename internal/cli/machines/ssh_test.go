package machines

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestFlagsAfterName(t *testing.T) {
	for _, c := range []struct{ args, set, rest string }{
		{"--set demo", "demo", ""},
		{"--set=demo uname -a", "demo", "uname -a"},
		{"-- ls --set x", "", "-- ls --set x"},
		{"-t top", "", "-t top"}, // Options with a single dash are passed on to ssh.
		{"ls -l", "", "ls -l"},
	} {
		flags := pflag.NewFlagSet("ssh", pflag.ContinueOnError)
		set := flags.String("set", "", "")
		rest, err := flagsAfterName(flags, strings.Fields(c.args))
		if err != nil || *set != c.set || !slices.Equal(rest, strings.Fields(c.rest)) {
			t.Errorf("%s: set %q, %q, %v", c.args, *set, rest, err)
		}
	}

	if _, err := flagsAfterName(pflag.NewFlagSet("ssh", pflag.ContinueOnError),
		[]string{"--no-such", "x"}); err == nil {
		t.Error("an unknown flag was accepted as a command")
	}
}
