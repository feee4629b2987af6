package main

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// project is a real Git repository with a catalog of shell commands.
type project struct {
	repository
	t *testing.T
}

func newProject(t *testing.T, catalog string) project {
	p := project{repository{t.TempDir()}, t}
	p.mustGit("init", "--quiet")
	p.write(catalogFile, catalog)
	p.write("pass", "echo; echo '--- PASS: TestA (0.00s)'")
	p.write(".gitignore", "/bin/\n")
	return p
}

func (p project) mustGit(args ...string) string {
	p.t.Helper()
	out, err := p.git(p.t.Context(), args...)
	if err != nil {
		p.t.Fatal(err)
	}
	return out
}

func (p project) write(file, content string) {
	p.t.Helper()
	if err := os.MkdirAll(filepath.Dir(p.path(file)), 0o755); err != nil {
		p.t.Fatal(err)
	}
	if err := os.WriteFile(p.path(file), []byte(content), 0o644); err != nil {
		p.t.Fatal(err)
	}
}

func (p project) commit() string {
	p.t.Helper()
	p.mustGit("add", "--all")
	p.mustGit("-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", "commit",
		"--quiet", "--message=Change")
	return p.mustGit("rev-parse", "--short=12", "HEAD")
}

// expect runs the command, and checks its success and that its output matches a pattern.
func (p project) expect(args string, success bool, pattern string) {
	p.t.Helper()
	var out strings.Builder
	err := execute(p.t.Context(), p.repository, strings.Fields(args), &out)
	if err != nil {
		out.WriteString(err.Error())
	}
	if (err == nil) != success || !regexp.MustCompile("(?s)"+pattern).MatchString(out.String()) {
		p.t.Fatalf("long %s: want success %v and output %q, got:\n%s", args, success, pattern, &out)
	}
}

func (p project) expectCommits(want map[string]string) {
	p.t.Helper()
	rows, err := readRecord(p.path(recordFile))
	if err != nil {
		p.t.Fatal(err)
	}
	for name, commit := range want {
		if got := rows.row(name).commit; got != commit {
			p.t.Errorf("the row of %s has %s, want %s", name, got, commit)
		}
	}
}

func TestRunsAreRecorded(t *testing.T) {
	p := newProject(t, `
setups: {once: mkdir made, broken: "false"}
tests:
- {name: a, run: "cat a; grep -q good a; sh pass", needs: [once]}
- {name: b, run: grep -q good b; sh pass, bundle: once}
- {name: c, run: sh pass, needs: [broken]}`)
	p.write("a", "this is bad\n")
	p.write("b", "good")
	first := p.commit()
	p.expect("status", true, "NEVER.*0 failed, 3 never run, 0 passed")
	p.expect("run", false, "FAIL  a.*this is bad.*setup broken failed.*PASS  b.*1 passed, 2 failed.*failed: a c")
	p.expectCommits(map[string]string{"a": failedMark, "b": first, "c": failedMark})

	// An uncommitted fix must not be recorded as a pass of the commit.
	p.write("a", "good")
	p.expect("run a", false, "uncommitted changes are not tested.*FAIL  a")
	second := p.commit()
	p.expect("run a", true, "PASS  a")
	p.expectCommits(map[string]string{"a": second, "b": first})
	if log, err := os.ReadFile(p.path(logDir + "/a.log.previous")); !strings.Contains(string(log), "this is bad") {
		t.Errorf("the log of the failure was not kept: %q, %v", log, err)
	}

	p.expect("status", true, `\nc .*FAILED.*\nb [^\n]*`+first+` +0 hours.*1 failed, 0 never run, 2 passed`)
	p.expect("stale 60", false, "RUN   c.*RUN .*RUN .*2 passed, 1 failed")
	p.expect("run d", false, `no test "d"`)
	p.expect("stale 0", false, "use a number")
}

func TestGateResumesUntilCodeChanges(t *testing.T) {
	fixed := filepath.Join(t.TempDir(), "fixed")
	p := newProject(t, `tests:
- {name: a, run: sh pass, gate: true}
- {name: b, run: test -e `+fixed+`; sh pass, gate: true}
- {name: c, run: "false"}`)
	first := p.commit()
	p.expect("gate", false, "0 of the gate's 2 tests.*1 passed, 1 failed")

	if err := os.WriteFile(fixed, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	p.write("docs/page.md", "text")
	second := p.commit()
	p.expect("gate", true, "1 of the gate's 2 tests.*1 passed, 0 failed")
	p.expectCommits(map[string]string{"a": first, "b": second, "c": neverMark})
	p.expect("gate", true, "All tests of the gate have passed.*0 passed")

	p.write("docs/examples/cluster.yaml", "text")
	p.commit()
	p.expect("gate", true, "0 of the gate's 2 tests.*2 passed")
}

func TestBudgetSkipsLongTests(t *testing.T) {
	p := newProject(t, `tests: [{name: slow, run: "false"}, {name: fast, run: sh pass}]`)
	p.write(recordFile, "slow\t0123456789ab\t601\nfast\t0123456789ab\t5\n")
	commit := p.commit()
	p.expect("status", true, "not in this repository")
	p.expect("stale 10", true, "1 passed, 0 failed")
	p.expectCommits(map[string]string{"slow": "0123456789ab", "fast": commit})
}

// A timeout must not make a test look too long for every later budget.
func TestFailureKeepsTheDuration(t *testing.T) {
	path := filepath.Join(t.TempDir(), "passed.tsv")
	tests := []test{{Name: "a"}}
	for _, result := range []row{{"0123456789ab", time.Minute}, {failedMark, time.Hour}} {
		if err := updateRecord(path, tests, "a", result); err != nil {
			t.Fatal(err)
		}
	}
	if rows, err := readRecord(path); err != nil || rows["a"] != (row{failedMark, time.Minute}) {
		t.Errorf("readRecord() after a pass and a failure = %v, %v; want a failed row with the duration of the pass",
			rows, err)
	}
}

// cancelOnRun cancels a context when the runner announces a test.
type cancelOnRun struct{ cancel context.CancelFunc }

func (c cancelOnRun) Write(b []byte) (int, error) {
	if strings.Contains(string(b), "RUN") {
		c.cancel()
	}
	return len(b), nil
}

func TestInterruptedTestKeepsItsRow(t *testing.T) {
	p := newProject(t, `tests: [{name: a, run: sleep 600}]`)
	p.write(recordFile, "a\t0123456789ab\t5\n")
	p.commit()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := execute(ctx, p.repository, []string{"run"}, cancelOnRun{cancel}); err == nil {
		t.Error("an interrupted run succeeded")
	}
	p.expectCommits(map[string]string{"a": "0123456789ab"})
}
