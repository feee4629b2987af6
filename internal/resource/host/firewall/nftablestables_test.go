package firewall_test

import (
	"context"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// TestNftablesTables checks that rules flushed behind an active unit are detected and reloaded.
func TestNftablesTables(t *testing.T) {
	const unit, both = "rules.service", "table ip filter\ntable ip ours\ntable ip6 ours\n"
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	tables := both
	m.SetProgram("nft", func(_ context.Context, c resource.Command) (resource.Output, error) {
		if got := strings.Join(c.Args, " "); got != "list tables" {
			t.Errorf("nft is called with %q", got)
		}
		return resource.Output{Stdout: tables}, nil
	})

	r := firewall.NftablesTables{Unit: unit, Tables: []string{"ip ours", "ip6 ours"}}
	for _, c := range []struct {
		name         string
		active       bool
		tables, gone string
		reloads      int
	}{
		{"before the unit runs", false, "", "", 0},
		{"loaded", true, both, "", 0},
		{"flushed", true, "", "table ip ours, table ip6 ours", 1},
		{"similar name or other family", true, "table ip ours2\ntable ip6 ours\n", "table ip ours", 2},
	} {
		m.DeclareUnit(unit, c.active, true)
		tables = c.tables
		o, err := r.Observe(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}

		var gone []string
		for _, d := range r.Diff(o) {
			gone = append(gone, d.What)
		}

		why, err := r.Check(t.Context(), env)
		if err != nil || strings.Join(gone, ", ") != c.gone || !strings.Contains(why.Message, c.gone) ||
			(!why.Failed()) != (c.gone == "") {
			t.Errorf("%s: missing tables %q, want %q; Check returned %q, %v", c.name, gone, c.gone, why, err)
		}
		if err := resource.Ensure(t.Context(), env, r); err != nil || m.Reloads(unit) != c.reloads {
			t.Errorf("%s: %v, got %d reloads; want %d", c.name, err, m.Reloads(unit), c.reloads)
		}
	}
}
