package repository

import (
	"regexp"
	"strings"
	"testing"
)

// TestWords rejects a few phrases in comments and pages that make sentences hard to read. It skips strings, because
// some are written to hosts and must not change.
func TestWords(t *testing.T) {
	advice := map[*regexp.Regexp]string{
		regexp.MustCompile(`^\s*// \w+ (is|are) (what|that|who) `): "use a verb such as returns, or name the noun",
		regexp.MustCompile(`\bsays whether\b`):                     `write "reports whether"`,
		regexp.MustCompile(`\b([Ss]omebody|[Ww]hoever)\b`):         "name the actor",
		regexp.MustCompile(`\bshall\b`):                            `write "must" or "should"`,
		regexp.MustCompile(`\banew\b`):                             `write "again"`,
	}

	// The excluded folders are compiled into bundles, so any edit would change those.
	files := trackedFiles(t, "*.go", "*.md", ":!distro", ":!internal/bundle/own/*/*", ":!internal/bundle/build/ask")
	comment := regexp.MustCompile(`(^\s*|\s)// .*`)
	for _, file := range files {
		for i, line := range strings.Split(string(readFile(t, file)), "\n") {
			if strings.HasSuffix(file, ".go") {
				line = comment.FindString(line)
			}
			for pattern, fix := range advice {
				if found := pattern.FindString(line); found != "" {
					t.Errorf("%s:%d: %q is hard to read: %s", file, i+1, strings.TrimSpace(found), fix)
				}
			}
		}
	}
}
