package server_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/host/lock"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/probe/installed"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

func wantDifferences(t *testing.T, c *agent.Client, when string, want ...string) {
	t.Helper()
	var result installed.Result
	err := c.Query(t.Context(), installed.Report{}, &result)
	got := lists.Map(result.Differences, func(d installed.Difference) string { return d.Describe(kinds.Display) })
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%s, the differences are %q, %v; want %q", when, got, err, want)
	}
}

func TestReportFollowsTheRecordsOfOtherAgents(t *testing.T) {
	h := newHost(t)
	watcher, _ := h.connect(t)
	wantDifferences(t, watcher, "without records")

	run := h.session(t)
	wanted := step(h.file("/etc/a", "one"))
	mustApply(t, run, wanted)
	h.write(t, "/etc/a", "two")
	wantDifferences(t, watcher, "after an edit", "file /etc/a was changed")
	mustApply(t, run, wanted)
	wantDifferences(t, watcher, "after an apply")

	h.write(t, owned.ListFile, "{")
	if err := watcher.Query(t.Context(), installed.Report{}, new(installed.Result)); err == nil {
		t.Error("the report succeeded with damaged records; want an error")
	}
}

func TestRunWithoutChangesRefreshesAStaleRecord(t *testing.T) {
	h := newHost(t)
	h.write(t, "/etc/a", "original")
	run := h.session(t)
	first := step(h.file("/etc/a", "one"))
	mustApply(t, run, first)

	edited := h.file("/etc/a", "two")
	if err := resource.Ensure(t.Context(), h.env, edited); err != nil { // the user makes the change by hand
		t.Fatal(err)
	}
	second := step(edited)
	plan, _ := h.connect(t)
	observe(t, plan, second)
	wantDifferences(t, plan, "after a plan, which must not write", "file /etc/a was changed")
	observe(t, run, second)
	wantDifferences(t, plan, "after an observation with the lock")

	mustApply(t, run, first)
	wantDifferences(t, plan, "after a rollback")
	reset(t, run)
	if got := h.text("/etc/a"); got != "original" {
		t.Errorf("after a reset, the file has %q; want its original content", got)
	}
}

func TestFileLockIsSeenWithoutTakingIt(t *testing.T) {
	l := lock.File{Path: filepath.Join(t.TempDir(), "lock")}
	if l.Held() {
		t.Error("Held() = true without a lock file")
	}
	release, _, err := l.TryLock(protocol.Holder{})
	if err != nil {
		t.Fatal(err)
	}
	if !l.Held() {
		t.Error("Held() = false while the lock is held")
	}
	release()
	if l.Held() {
		t.Error("Held() = true after the lock was released")
	}
}
