package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestWarningsReachJSONOutput(t *testing.T) {
	c := newMemoryCluster(t)
	c.findings = []plan.Finding{{Host: "c1", Message: "loses-data", Careful: true}}
	for line, want := range map[string]string{
		"plan --output json":        `{"host":"c1","message":"loses-data"}`,
		"apply --yes --output json": `"kind":"warning","host":"c1","message":"loses-data"`,
	} {
		if out, code := c.run(line); code != 0 || strings.Count(strings.Join(strings.Fields(out), ""), want) != 1 {
			t.Errorf("%s exited with %d; want %s once in:\n%s", line, code, want, out)
		}
	}
	if out, _ := c.run("apply --yes"); strings.Count(out, "loses-data") != 1 {
		t.Errorf("text output must show the warning once:\n%s", out)
	}
}

func TestPrintJSONAddsWarningsToObjects(t *testing.T) {
	for want, result := range map[string]any{
		`{"warnings":[{"message":"w"}]}`:       struct{}{},
		`{"a":1,"warnings":[{"message":"w"}]}`: map[string]int{"a": 1},
		`[{}]`:                                 []struct{}{{}},
	} {
		c, out := &cobra.Command{}, strings.Builder{}
		c.SetContext(t.Context())
		c.SetOut(&out)
		c.SetErr(io.Discard)
		warningsOf(c).warn("w")
		if err := printJSON(c, result); err != nil || strings.Join(strings.Fields(out.String()), "") != want {
			t.Errorf("got %s, %v; want %s", out.String(), err, want)
		}
	}
}
