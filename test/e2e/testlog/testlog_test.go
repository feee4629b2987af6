package testlog

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestFirstFailure(t *testing.T) {
	const first, more = "    a_test.go:7: first\n        its output", "\n        more"
	const timeout = "panic: test timed out after 1s\n\trunning tests:\n\t\tTestA (1s)"
	quoted := progress(time.Time{}, "output:\n    b_test.go:1: quoted\npanic: quoted")
	for name, c := range map[string]struct{ output, want string }{
		"only progress":            {"=== RUN   TestA\n" + quoted + "PASS\n", ""},
		"two failures":             {quoted + first + "\n    a_test.go:9: second\n--- FAIL: TestA\n", first},
		"timeout":                  {quoted + timeout + "\n\ngoroutine 1:\n\ta.go:1\n", timeout},
		"failure before a timeout": {first + "\n" + timeout, first},
		"after a skipped test":     {"    a_test.go:2: not here\n--- SKIP: TestB (0s)\n" + first, first},
		"long": {first + strings.Repeat(more, 100) + "\n        last",
			first + strings.Repeat(more, 8) + "\n        (63 lines omitted)" + strings.Repeat(more, 29) +
				"\n        last"},
	} {
		if got := FirstFailure([]byte(c.output)); got != c.want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, c.want)
		}
	}
}

func TestEndToEndTestsLogThroughThisPackage(t *testing.T) {
	files, err := filepath.Glob("../*_test.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d test files: %v", len(files), err)
	}

	logCall := regexp.MustCompile(`\b[tb]\.Logf?\(`)
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if logCall.Match(source) {
			t.Errorf("%s calls Log or Logf, whose output would be reported as a failure; use testlog.Printf", file)
		}
	}
}
