package report

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

func readStatus(t *testing.T, name string) status.Status {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../../inspect/status/testdata", "status-"+name+".json"))
	if err != nil {
		t.Fatal(err)
	}
	var s status.Status
	if err := json.Unmarshal(content, &s); err != nil {
		t.Fatal(err)
	}
	return s
}

// largeStatus returns the status of a 500-node cluster in which the given number of nodes are down.
func largeStatus(t *testing.T, down int) status.Status {
	s := readStatus(t, "well")
	for i := len(s.Nodes); i < 500; i++ {
		s.Nodes = append(s.Nodes, status.NodeStatus{
			Name: fmt.Sprintf("w%d", i-2), Result: status.Result{State: status.Healthy}, Roles: []string{"worker"},
			Version: "v1.37.1",
		})
	}

	for i := 100; i < 100+down; i++ {
		n := &s.Nodes[i]
		n.State = status.Unhealthy
		n.Why = "NodeStatusUnknown: Kubelet stopped posting node status."
		s.Findings = append(s.Findings, plan.Finding{
			Severity: plan.Error, Host: n.Name, Remedy: "Look at it, or take it out of the cluster file",
			Message: "the host is unreachable: dialling 10.0.0.1:22: no route to host",
		})
	}
	s.Healthy = down == 0
	return s
}

var watchTime = time.Date(2026, 11, 27, 12, 0, 0, 0, time.UTC)

func watchedAt(s status.Status) watchState {
	return watchState{status: s, updatedAt: watchTime, interval: 5 * time.Second}
}

func TestWatchRows(t *testing.T) {
	for name, s := range map[string]status.Status{
		"well": readStatus(t, "well"), "broken": readStatus(t, "broken"), "quorum-lost": readStatus(t, "quorum-lost"),
		"500-nodes": largeStatus(t, 2), "500-nodes-down": largeStatus(t, 60),
	} {
		for _, size := range [][2]int{{40, 20}, {80, 24}, {200, 50}} {
			v := watchedAt(s)
			var b strings.Builder
			for _, r := range v.rows(watchTime.Add(3*time.Second), size[0], size[1]) {
				b.WriteString(r.Text)
				if r.Red {
					b.WriteString("\t(red)")
				}
				b.WriteString("\n")
			}

			golden := filepath.Join("testdata", fmt.Sprintf("watch-%s-%dx%d.golden", name, size[0], size[1]))
			if plantest.Updating() {
				if err := os.WriteFile(golden, []byte(b.String()), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(golden)
			if err != nil {
				t.Fatalf("%v; go test -update writes it", err)
			}
			if b.String() != string(want) {
				t.Errorf("%s differs; go test -update rewrites it:\n%s", golden, b.String())
			}
		}
	}
}

// TestWatchRowsFit checks that the display fits a wide range of terminal sizes, and still shows the problems.
func TestWatchRowsFit(t *testing.T) {
	for _, name := range []string{"well", "broken", "no-cluster", "warnings"} {
		v := watchedAt(readStatus(t, name))
		v.refreshingSince = watchTime.Add(5 * time.Second)
		for width := 1; width < 210; width += 1 + width/4 {
			for height := 1; height < 80; height++ {
				rows := v.rows(watchTime.Add(30*time.Second), width, height)
				if len(rows) == 0 || len(rows) > max(1, height-1) {
					t.Errorf("%s: %d rows on a terminal of height %d", name, len(rows), height)
				}
				all := ""
				for _, r := range rows {
					if n := len([]rune(r.Text)); n > max(1, width-1) {
						t.Fatalf("%s: a row of %d columns on a terminal of width %d: %q", name, n, width, r.Text)
					}
					all += r.Text + "\n"
				}

				if height >= 12 && width >= 80 {
					for _, f := range v.status.Findings {
						if !strings.Contains(strings.Join(strings.Fields(all), " "),
							f.Message[:min(len(f.Message), 40)]) {
							t.Errorf("%s: at %dx%d, the finding %q is missing:\n%s", name, width, height, f.Message, all)
						}
					}
				}

				if height >= 3 && width >= 60 &&
					!strings.Contains(all, "prod at 12:00:00, updated 30s ago, refreshing for 25s") {
					t.Errorf("%s: the age of the status is missing:\n%s", name, all)
				}
			}
		}
	}
}

// TestPrintedWatch checks that --watch without a terminal prints one status after another.
func TestPrintedWatch(t *testing.T) {
	var out bytes.Buffer
	s := readStatus(t, "well")
	var one bytes.Buffer
	if err := Status(&one, s); err != nil {
		t.Fatal(err)
	}

	show := PrintStatuses(&out, "text")
	for range 2 {
		if err := show(s); err != nil {
			t.Fatal(err)
		}
	}

	at := s.Time.Local().Format("2006-01-02 15:04:05") + "\n"
	if want := at + one.String() + "\n" + at + one.String(); out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
	out.Reset()
	show = PrintStatuses(&out, "json")
	for range 2 {
		if err := show(s); err != nil {
			t.Fatal(err)
		}
	}

	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	var last status.Status
	if len(lines) != 2 || json.Unmarshal([]byte(lines[1]), &last) != nil || last.Cluster != "prod" {
		t.Errorf("JSON output:\n%s", out.String())
	}
}
