package cli

import (
	"strings"
	"testing"
)

func TestPlanOutOrOutput(t *testing.T) {
	for line, want := range map[string][2]string{
		"-o json": {"json", ""}, "-ojson --out a": {"json", "a"}, "-o json -o a": {"json", "a"},
		"-o a.plan": {"text", "a.plan"}, "-o text": {"text", ""}, "-o ./json": {"text", "./json"},
		"--out json": {"text", "json"}, "--output json -o a": {"json", "a"},
	} {
		c := newPlan(dependencies{})
		err := c.ParseFlags(strings.Fields(line))
		if got := [2]string{c.Flag("output").Value.String(), c.Flag("out").Value.String()}; err != nil || got != want {
			t.Errorf("%s: output and out are %q, %v", line, got, err)
		}
	}

	for file, wrong := range map[string]bool{"json": false, "a.plan": true} {
		if err := accepts([]string{"plan", "--to", "v1.37.3", "-o", file}, true); (err != nil) != wrong {
			t.Errorf("--to with -o %s: %v", file, err)
		}
	}
}
