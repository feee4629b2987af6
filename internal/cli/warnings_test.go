package cli

import (
	"encoding/json"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestWarningsReachJSONOutput(t *testing.T) {
	c := newMemoryCluster(t)
	c.findings = []plan.Finding{{Host: "c1", Message: "loses-data", Severity: plan.Risky}}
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

		`{"a":{"\u003c":9007199254740993},"warnings":[{"message":"w"}]}`: map[string]any{
			"a": map[string]int64{"<": 1<<53 + 1}},
	} {
		c := &cobra.Command{}
		out := strings.Builder{}
		c.SetContext(t.Context())
		c.SetOut(&out)
		c.SetErr(io.Discard)
		warningsOf(c).warn("w")
		if err := printJSON(c, result); err != nil || strings.Join(strings.Fields(out.String()), "") != want {
			t.Errorf("got %s, %v; want %s", out.String(), err, want)
		}
	}
}

func TestListsCarryWarningsOnlyOnRequest(t *testing.T) {
	c := newMemoryCluster(t)
	c.editFile(t, "}]\n", "}, {name: c2, address: 192.0.2.12, roles: [control-plane]}, "+
		"{name: c3, address: 192.0.2.13, roles: [control-plane]}]\n")
	c.route("c3", nil)
	c.route("c2", nil)

	for line, want := range map[string]string{
		"backup list -o json":                 "noroutetohost[]",
		"backup list -o json --with-warnings": `{"items":[],"warnings":[{"message":"Couldnotlist:`,
		"runs -o json --with-warnings":        `{"items":[],"warnings":[]}`,
	} {
		if out, _ := c.run(line); !strings.Contains(strings.Join(strings.Fields(out), ""), want) {
			t.Errorf("%s: want %s, apart from spaces, in:\n%s", line, want, out)
		}
	}
}

func TestExtractingTheClusterFilePrintsEvents(t *testing.T) {
	const stored = "../client/backup/testdata/unsigned/"
	out, err := runCLI("restore", stored+"prod-20261220T130000Z-m1.backup", "-i", stored+"backup.key", "-o", "json",
		"-f", filepath.Join(t.TempDir(), clusterFile))
	if err != nil {
		t.Fatal(err)
	}
	events := json.NewDecoder(strings.NewReader(out))
	for _, want := range []event.Kind{event.Warning, event.Note} {
		var got event.Event
		if err := events.Decode(&got); err != nil || got.Kind != want {
			t.Fatalf("got a %q event (%v), want %s, in:\n%s", got.Kind, err, want, out)
		}
	}
}
