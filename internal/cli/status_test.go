package cli

import (
	"strings"
	"testing"
)

func TestStatusFlags(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--interval", "10s"}, "requires --watch"},
		{[]string{"--watch", "--interval", "999ms"}, "at least 1s"},
		{[]string{"--watch", "--interval", "1s", "none.yaml"}, "none.yaml"},
		{[]string{"--fail-on", "warnings"}, "expected error or warning"},
		{[]string{"--fail-on", "warning", "--watch"}, "cannot be used with --watch"},
		{[]string{"--fail-on", "warning", "none.yaml"}, "none.yaml"},
		{[]string{"-w", "none.yaml"}, "none.yaml"},
	} {
		cmd := newStatus(dependencies{})
		cmd.SetArgs(c.args)
		cmd.SilenceErrors = true
		cmd.SilenceUsage = true
		if err := cmd.Execute(); err == nil || !strings.Contains(err.Error(), c.want) || exitCode(err) != exitUsage {
			t.Errorf("%q: got %v, want an error containing %q", c.args, err, c.want)
		}
	}
}
