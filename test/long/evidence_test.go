package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

func TestOnlyATestThatRanIsAPass(t *testing.T) {
	p := newProject(t, `
setups: {build: go test -c -vet=off -o t}
tests:
- {name: passes, run: ./t -test.v -test.skip TestSkips, needs: [build]}
- {name: measures, run: ./t -test.v -test.run none -test.bench BenchmarkRuns -test.benchtime 1x, needs: [build]}
- {name: may-skip, run: ./t -test.v, maySkip: true, needs: [build]}
- {name: skips, run: ./t -test.v, needs: [build]}
- {name: silent, run: ./t, needs: [build]}
- {name: nothing, run: ./t -test.v -test.run none, needs: [build]}
- {name: half, run: "./t -test.v -test.run 'TestPasses|TestRenamed'", needs: [build]}`)
	p.write("go.mod", "module example.com/a\n")

	p.write("a_test.go", `package a
import "testing"
func TestPasses(t *testing.T) {}
func TestSkips(t *testing.T) { t.SkipNow() }
func BenchmarkRuns(b *testing.B) { b.Log("a note") }`)
	commit := p.commit()
	p.expect("run", false, "TestSkips was skipped")
	p.expectCommits(map[string]string{"passes": commit, "measures": commit, "may-skip": commit, "skips": failedMark,
		"silent": failedMark, "nothing": failedMark, "half": failedMark})
}

// The pages for developers are exempt, because they explain how to run tests and do not cite them as evidence.
func TestManualCitesOnlyPassedTests(t *testing.T) {
	c, err := readCatalog(filepath.Join(root, catalogFile))
	if err != nil {
		t.Fatal(err)
	}
	rows, err := readRecord(filepath.Join(root, recordFile))
	if err != nil {
		t.Fatal(err)
	}

	cited := map[string]string{}
	for _, pattern := range []string{"README*.md", "docs/*.md", "docs/*/*.md"} {
		pages, _ := fs.Glob(os.DirFS(root), pattern) // the patterns are valid
		for _, page := range pages {
			text, err := os.ReadFile(filepath.Join(root, page))
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range regexp.MustCompile(`\bTest[A-Z]\w*`).FindAllString(string(text), -1) {
				if filepath.Dir(page) != "docs/development" {
					cited[name] = page
				}
			}
		}
	}

	if len(cited) == 0 {
		t.Fatal("no page cites a test")
	}

	for _, test := range c.Tests {
		if page := cited[test.Name]; page != "" && !rows.row(test.Name).passed() {
			t.Errorf("%s cites %s, which has no pass in %s", page, test.Name, recordFile)
		}
	}
}
