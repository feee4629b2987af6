package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// cisPage holds the CIS benchmark results and settings that docs/concepts/security.md documents.
type cisPage struct {
	// excused maps each check that a default cluster fails to whether a hardened cluster passes it.
	excused map[string]bool
	// hardened is the cluster file fragment that hardens a cluster.
	hardened string
}

func readCISPage(t *testing.T) cisPage {
	t.Helper()
	b, err := os.ReadFile("../../docs/concepts/security.md")
	if err != nil {
		t.Fatal(err)
	}

	p := cisPage{excused: map[string]bool{}}
	rows := regexp.MustCompile(`(?m)^\| ([\d., ]+) \|.+\| (yes|no) \|$`)
	for _, row := range rows.FindAllStringSubmatch(string(b), -1) {
		for id := range strings.SplitSeq(row[1], ", ") {
			p.excused[id] = row[2] == "yes"
		}
	}

	_, rest, _ := strings.Cut(string(b), "```yaml\n")
	p.hardened, _, _ = strings.Cut(rest, "```")
	return p
}

// buildKubeBench returns a directory with kube-bench and its checks.
func buildKubeBench(t *testing.T) string {
	t.Helper()
	const module = "github.com/aquasecurity/kube-bench"
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "build", "-C", "../kubebench", "-trimpath", noDWARF,
		"-o", dir+"/", module)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building kube-bench: %v\n%s", err, out)
	}

	source := strings.TrimSpace(must(t, "go", "list", "-C", "../kubebench", "-m", "-f", "{{.Dir}}", module))
	if err := os.CopyFS(filepath.Join(dir, "cfg"), os.DirFS(filepath.Join(source, "cfg"))); err != nil {
		t.Fatal(err)
	}
	return dir
}

// checkBenchmark runs kube-bench from /root/bench on the control plane node m1 and the worker m2. Exactly the checks
// that the page lists must fail.
func (o operator) checkBenchmark(t *testing.T, page cisPage, hardened bool) {
	t.Helper()
	seen := map[string]bool{}
	for machine, targets := range map[string]string{"m1": "master,etcd,controlplane,node", "m2": "node"} {
		var report struct {
			Controls []struct {
				Tests []struct {
					Results []struct {
						ID     string `json:"test_number"`
						What   string `json:"test_desc"`
						Actual string `json:"actual_value"`
						Status string
						Scored bool
					}
				}
			}
		}

		out := o.on(t, machine, "cd /root/bench && ./kube-bench run --json --benchmark cis-1.12 --targets "+targets)
		if err := json.Unmarshal([]byte(out), &report); err != nil {
			t.Fatalf("decoding the report of kube-bench on %s: %v\n%s", machine, err, out)
		}

		count := map[string]int{}
		for _, control := range report.Controls {
			for _, section := range control.Tests {
				for _, r := range section.Results {
					seen[r.ID] = true
					count[map[bool]string{true: "automated ", false: "manual "}[r.Scored]+r.Status]++
					healed, excused := page.excused[r.ID]
					if want := !excused || (hardened && healed); want != (r.Status == "PASS") {
						t.Errorf("%s: %s %s is %s; documented as passing: %t\n%.300s",
							machine, r.ID, r.What, r.Status, want, r.Actual)
					}
				}
			}
		}

		testlog.Printf(t, "%s, hardened %t: %v", machine, hardened, count)
	}

	for id := range page.excused {
		if !seen[id] {
			t.Errorf("kube-bench ran no check %s", id)
		}
	}
}
