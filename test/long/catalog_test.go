package main

import (
	"os"
	"path/filepath"
	"regexp"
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

	declared := map[string]bool{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`(?m)^func (Test[A-Z]\w*)\(t `).FindAllSubmatch(source, -1) {
			declared[string(m[1])] = true
		}
	}

	// "make test-e2e" runs the first two. The others run inside a virtual machine or a benchmark, and the last only
	// creates a cluster for developers.
	for _, name := range []string{"TestApply", "TestCluster", "TestOwnKernel", "TestOwnSELinux", "TestOwnIPIP",
		"TestPrepareHosts", "TestKubeadmFixture"} {
		delete(declared, name)
	}

	for _, test := range c.Tests {
		if test.Run == "" && !declared[test.Name] {
			t.Errorf("%s is not in test/e2e", test.Name)
		}
		delete(declared, test.Name)
	}

	for name := range declared {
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
		"tests: [{name: a}, {name: a}]":     "listed twice",
		"tests: [{name: a, bundle: old}]":   `needs "old"`,
		"tests: [{name: ../a}]":             "only letters",
		"tests: [{name: a, needs: [vm]}]":   `needs "vm"`,
		"tests:\n- {name: a, need: [vm]}":   "line 2",
		"tests: [{name: a, timeout: long}]": "time.Duration",
	} {
		if _, err := parseCatalog([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", text, err, want)
		}
	}
}
