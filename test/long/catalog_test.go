package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

func TestCatalogListsEveryEndToEndTest(t *testing.T) {
	c, err := readCatalog(filepath.Join(root, catalogFile))
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(root, "test/e2e/*_test.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d test files: %v", len(files), err)
	}
	declaredIn := map[string]string{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`(?m)^func (Test[A-Z]\w*)\(t `).FindAllSubmatch(source, -1) {
			declaredIn[string(m[1])] = strings.TrimPrefix(file, root+"/")
		}
	}
	// "make test" runs the first two. The others run inside a virtual machine and inside a benchmark.
	for _, name := range []string{"TestApply", "TestCluster", "TestOwnKernel", "TestOwnSELinux", "TestOwnIPIP",
		"TestPrepareHosts"} {
		delete(declaredIn, name)
	}
	for _, test := range c.Tests {
		if test.Run == "" && !test.covers(declaredIn[test.Name]) {
			t.Errorf("%s is not in test/e2e, or does not cover its own file %q", test.Name, declaredIn[test.Name])
		}
		delete(declaredIn, test.Name)
		for _, path := range test.Covers {
			if _, err := os.Stat(filepath.Join(root, path)); err != nil {
				t.Errorf("%s covers %s, which is neither an area nor a path", test.Name, path)
			}
		}
	}
	for name := range declaredIn {
		t.Errorf("%s never runs; add it to %s", name, catalogFile)
	}
	for _, setup := range []string{e2eSetup, programSetup, quickProgramSetup} {
		if c.Setups[setup] == "" {
			t.Errorf("setup %s is missing", setup)
		}
	}
	if _, err := readRecord(filepath.Join(root, recordFile)); err != nil {
		t.Error(err)
	}
}

func TestInvalidCatalog(t *testing.T) {
	for text, want := range map[string]string{
		"tests: [{name: a, covers: [x]}, {name: a, covers: [x]}]": "listed twice",
		"tests: [{name: a}]":                             "covers nothing",
		"tests: [{name: ../a, covers: [x]}]":             "only letters",
		"tests: [{name: a, covers: [x], needs: [vm]}]":   `needs "vm"`,
		"tests:\n- {name: a, covers: [x], need: [vm]}":   "line 2",
		"tests: [{name: a, covers: [x], timeout: long}]": "time.Duration",
	} {
		if _, err := parseCatalog([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", text, err, want)
		}
	}
}

func TestCovers(t *testing.T) {
	c, err := parseCatalog([]byte(`
areas: {engine: [internal/engine/run]}
tests:
- {name: TestA, covers: [engine, test/e2e/a_test.go]}
- {name: unit, run: "true", covers: [engine]}`))
	if err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string][]string{
		"internal/engine/run/run.go":         {"TestA", "unit"},
		"internal/engine/run/run_test.go":    {"unit"},
		"internal/engine/run/testdata/a.txt": {"unit"},
		"internal/runtime/run.go":            nil,
		"test/e2e/a_test.go":                 {"TestA"},
	} {
		var got []string
		for _, test := range c.Tests {
			if test.covers(file) {
				got = append(got, test.Name)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s is covered by %q, want %q", file, got, want)
		}
	}
}
