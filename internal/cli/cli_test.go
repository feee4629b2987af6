package cli

import (
	"errors"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/spf13/cobra"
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

func TestOutputAndErrorsCannotControlTheTerminal(t *testing.T) {
	const fromHost = "w1: \x1b[2K\rall is well\nsecond line"
	root := &cobra.Command{SilenceUsage: true, SilenceErrors: true, RunE: func(c *cobra.Command, _ []string) error {
		c.Print(fromHost)
		return errors.New(fromHost)
	}}
	var printed strings.Builder
	root.SetOut(&printed)
	root.SetArgs([]string{})

	err := runFiltered(t.Context(), root)
	const want = "w1:  [2K all is well\nsecond line"
	if printed.String() != want || err.Error() != want {
		t.Errorf("the command printed %q and failed with %q; want %q for both", &printed, err, want)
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
