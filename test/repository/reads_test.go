package repository

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestFilesAreReadWithALimit keeps os.ReadFile, which reads a file of any size, away from files that users supply.
func TestFilesAreReadWithALimit(t *testing.T) {
	exempt := []string{
		// These read the kernel's files in /proc and /sys.
		"internal/resource/host/kernel/local", "internal/resource/container/containerd/load_linux.go",
		"internal/resource/probe/measure/", "internal/machines/",
		// These read the sources that they compile, and what their own tools wrote.
		"internal/bundle/build/", "internal/bundle/own/",
	}

	forTests := regexp.MustCompile(`_test\.go$|test/|/testdata/`)
	for _, file := range trackedFiles(t, "api/*.go", "cmd/*.go", "internal/*.go") {
		if forTests.MatchString(file) ||
			slices.ContainsFunc(exempt, func(prefix string) bool { return strings.HasPrefix(file, prefix) }) {
			continue
		}
		for i, line := range strings.Split(string(readFile(t, file)), "\n") {
			if strings.Contains(line, "os.ReadFile(") && !strings.Contains(line, `"/proc/`) {
				t.Errorf("%s:%d reads a file of any size; use limited.ReadFile", file, i+1)
			}
		}
	}
}
