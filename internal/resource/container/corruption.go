package container

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// MetadataPlugin is the containerd plugin that opens meta.db.
const MetadataPlugin = "io.containerd.metadata.v1.bolt"

// IsCorruption reports whether a runtime's error proves that its store is corrupt. Timeouts, I/O errors, a full disk
// and invalid settings do not.
func IsCorruption(message string) bool {
	return regexp.MustCompile(
		// Open in go.etcd.io/bbolt
		`(?:bolt|database|\.db)[^:]*: (?:invalid database|checksum error|version mismatch|file size too small)` +
			// recover in containerd's internal/cri/server
			`|failed to recover state: failed to (?:reserve \w+ name|get metadata for stored sandbox)` +
			// CRI-O's containers/storage
			`|(?:layers|images|containers)\.json\W*: .*(?:invalid character|unexpected end|but found)`,
	).MatchString(message)
}

// crashLines is the number of log lines that covers a crash with the stacks of all goroutines.
const crashLines = 3000

// LoggedCorruption returns the message with which a runtime's unit keeps exiting because its store is corrupt, or "" if
// it does not.
func LoggedCorruption(ctx context.Context, env *resource.Env, unit string) string {
	// A unit that was stopped may have been repaired since.
	if u, err := env.Systemd.Unit(ctx, unit); err != nil || (!u.Runs() && u.Active != "failed") {
		return ""
	}
	lines, _ := env.Systemd.Log(ctx, unit, crashLines) // without a log, there is no evidence
	return kube.OneLine(corruptionIn(lines))
}

// corruptionIn returns the line of a runtime's log that proves corruption, or "". It reads the log backwards and judges
// only the latest exit. That exit does not count if the runtime has since started successfully.
func corruptionIn(log []string) string {
	starts := 0
	for n, line := range slices.Backward(log) {
		switch {
		case strings.HasPrefix(line, "Starting "): // systemd's message
			// The latest run may have only just begun, so read the run before it too, but no earlier one.
			starts++
			if starts > 1 {
				return ""
			}
		case strings.HasPrefix(line, "Started "), strings.Contains(line, "successfully booted"):
			return ""
		case strings.HasPrefix(line, "panic: "), strings.HasPrefix(line, "fatal error: "):
			if crashedInBolt(log[n+1:]) {
				return line
			}
			return ""
		case strings.Contains(line, "level=fatal"), strings.HasPrefix(line, "containerd: "),
			strings.HasPrefix(line, "failed to start daemon: "):
			if IsCorruption(line) {
				return line
			}
			return ""
		}
	}
	return ""
}

// crashedInBolt reports whether the innermost function of a Go stack trace, apart from the Go runtime, belongs to
// bbolt. That library panics when it reads a damaged page.
func crashedInBolt(trace []string) bool {
	start := slices.IndexFunc(trace, func(line string) bool { return strings.HasPrefix(line, "goroutine ") })
	if start < 0 {
		return false
	}
	for _, line := range trace[start+1:] {
		if strings.HasSuffix(line, ")") && !strings.HasPrefix(line, "runtime.") && !strings.HasPrefix(line, "panic(") {
			return strings.HasPrefix(line, "go.etcd.io/bbolt")
		}
	}
	return false
}
