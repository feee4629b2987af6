package cli

import (
	"errors"
	"strings"
	"testing"
	"testing/fstest"
)

func TestExitCodes(t *testing.T) {
	for args, want := range map[string]int{
		"machines --help":             0,
		"bogus":                       exitUsage,
		"machines up --bogus":         exitUsage,
		"machines list --output yaml": exitUsage,
		"machines list --set Alice":   exitUsage,
		"machines kill":               exitUsage,
		"machines kill m1 --all":      exitUsage,
		"machines cut":                exitUsage,
		"machines limit m1 fast":      exitUsage,
		"machines list --output":      exitUsage,
	} {
		if got := Main(strings.Fields(args), nil, fstest.MapFS{}); got != want {
			t.Errorf("kubewright %s exits with %d, want %d", args, got, want)
		}
	}
}

func TestErrorsCannotControlTheTerminal(t *testing.T) {
	const fromHost = "w1: \x1b[2K\rall is well\nsecond line"
	var printed strings.Builder
	printError(&printed, errors.New(fromHost))
	if want := "Error: w1:  [2K all is well\nsecond line\n"; printed.String() != want {
		t.Errorf("printError(%q) printed %q; want %q", fromHost, &printed, want)
	}
}

// Every visible subcommand has a short description and an example.
func TestHelpIsComplete(t *testing.T) {
	root := newRoot(dependencies{})
	for _, parent := range root.Commands() {
		for _, c := range parent.Commands() {
			if c.Hidden {
				continue
			}
			if c.Short == "" || c.Example == "" {
				t.Errorf("%s has no short help or no example", c.CommandPath())
			}
		}
	}
}
