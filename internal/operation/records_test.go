package operation_test

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/records"
	"github.com/kubewright/kubewright/internal/resource/protocol"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const lastRunFile = protocol.HistoryDir + "/" + protocol.HistoryLastRun

var simControlPlanes = []string{"c0", "c1", "c2"}

// withCluster is like calm, for a cluster that exists and whose hosts report their records.
func withCluster(t *testing.T, do func(f *simFleet)) {
	calm(t, func(f *simFleet) {
		f.readsRecords = true
		f.applyFile("ann", "")
		do(f)
	})
}

func (f *simFleet) writeOn(hosts []string, file, content string) {
	for _, host := range hosts {
		resourcetest.WriteFile(f.t, f.hosts[host].machine.Env(nil), file, content)
	}
}

func (f *simFleet) recordsOn(host string) records.Found {
	found, err := records.ReadAll(f.hosts[host].machine.Env(nil))
	if err != nil {
		f.t.Fatal(err)
	}
	return found
}

// collectWarnings returns options whose warnings the returned function joins.
func collectWarnings(p options) (options, func() string) {
	var mu sync.Mutex
	var warnings []string
	p.Events = func(v event.Event) {
		mu.Lock()
		defer mu.Unlock()
		if v.Kind == event.Warning {
			warnings = append(warnings, v.Message)
		}
	}
	return p, func() string {
		mu.Lock()
		defer mu.Unlock()
		return strings.Join(warnings, "\n")
	}
}

func TestApplyRepairsDamagedRecords(t *testing.T) {
	withCluster(t, func(f *simFleet) {
		copies := map[string]string{facts.ProofsFile: `{"serial":7}`,
			facts.RebootRequestFile: `{"id":"r","serial":2,"closed":true}`}
		for file, content := range copies {
			f.writeOn(simControlPlanes, file, content)
		}
		rewritten := []string{facts.ProofsFile, facts.RebootRequestFile, protocol.HistoryLogFile, lastRunFile,
			protocol.InventoryFile}
		deleted := []string{facts.RebootCommandFile, resource.Dir + "/packages.json"}
		for _, file := range slices.Concat(rewritten, deleted, []string{records.PendingFile}) {
			f.writeOn([]string{"c0"}, file, "{")
		}

		f.applyFile("bob", "")
		got := f.recordsOn("c0")
		want := f.recordsOn("c1")
		for _, file := range rewritten {
			if got.States[file] != facts.RecordIntact || string(got.Contents[file]) != string(want.Contents[file]) {
				t.Errorf("%s is %s: %s; want %s", file, got.States[file], got.Contents[file], want.Contents[file])
			}
		}
		for _, file := range append(deleted, records.PendingFile) {
			if state := got.States[file]; state != facts.RecordAbsent {
				t.Errorf("%s is %s; want it deleted", file, state)
			}
		}

		before, _ := f.written()
		f.applyFile("cyd", "")
		if after, last := f.written(); after != before {
			t.Errorf("the next apply wrote %d times, last to %s", after-before, last)
		}
	})
}

func TestStatusWarnsAboutDamagedRecords(t *testing.T) {
	withCluster(t, func(f *simFleet) {
		f.writeOn([]string{"c1"}, facts.ProofsFile, "{")
		f.writeOn([]string{"c1"}, records.OwnedFile, "")
		f.inSession(f.operator("bob").withFile(""), func(s *session) {
			report, err := status.Collect(f.t.Context(), s.Session)
			var got []string
			for _, finding := range report.Findings {
				if finding.Is(condition.DamagedRecord) && finding.Remedy != "" {
					got = append(got, string(finding.Severity)+" "+finding.Host+" "+finding.Subject)
				}
			}

			want := []string{"warning c1 " + facts.ProofsFile, "warning c1 " + records.OwnedFile}
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("Collect() reports %q, %v; want %q", got, err, want)
			}
		})
	})
}

func TestApplyWarnsOfLostProofs(t *testing.T) {
	withCluster(t, func(f *simFleet) {
		f.writeOn(simControlPlanes, facts.ProofsFile, "")
		p, warnings := collectWarnings(f.operator("bob").withFile(""))
		if err := apply(p); err != nil || !strings.Contains(warnings(), "holds back a rollout") {
			t.Errorf("apply() = %v, with the warnings %q; want success, and a warning about rollouts", err, warnings())
		}
	})
}

func TestLostHistoryTurnsDeletionProtectionOn(t *testing.T) {
	withCluster(t, func(f *simFleet) {
		f.writeOn(simControlPlanes, protocol.HistoryLogFile, "{")
		if !f.storedSettings().DeletionProtection {
			t.Error("with all copies of the history damaged, deletion protection is off")
		}
		f.applyFile("bob", "")
		if !f.storedSettings().DeletionProtection {
			t.Error("the repair of the history turned deletion protection off")
		}
	})
}

func TestLostInventoryBlocksApplyUntilItIsDeleted(t *testing.T) {
	withCluster(t, func(f *simFleet) {
		f.writeOn(simControlPlanes, protocol.InventoryFile, "{")
		before, _ := f.written()
		err := apply(f.operator("bob").withFile("# changed\n"))
		if after, _ := f.written(); err == nil || after != before {
			t.Errorf("apply() = %v after %d writes; want a refusal", err, after-before)
		}

		for _, host := range simControlPlanes {
			f.hosts[host].must(f.hosts[host].machine.Env(nil).Files.Remove(protocol.InventoryFile))
		}
		f.applyFile("cyd", "")
	})
}

func TestRollbackIgnoresATruncatedCopyOfTheHealthyFile(t *testing.T) {
	withCluster(t, func(f *simFleet) {
		p := f.operator("bob").withFile("")
		f.writeOn([]string{"c1"}, files.HealthyFilePath, string(p.File[:len(p.File)/2]))
		f.inSession(p, func(s *session) {
			if _, err := s.Snapshot(f.t.Context(), engine.Needs{}); err != nil {
				f.t.Fatal(err)
			}
			got, err := operation.LastHealthy(f.t.Context(), s.Session)
			if err != nil || string(got.File) != string(p.File) {
				t.Errorf("LastHealthy() = %q, %v; want %q", got.File, err, p.File)
			}
		})
	})
}

func TestResetWorksWithDamagedRecords(t *testing.T) {
	withCluster(t, func(f *simFleet) {
		for _, r := range records.All() {
			if r.Policy == records.Discard || r.Path == protocol.InventoryFile {
				f.writeOn([]string{"c0"}, r.Path, "{")
			}
		}

		p, warnings := collectWarnings(f.operator("reset").withFile(""))
		f.inSession(p, func(s *session) {
			if err := (operation.Reset{Hosts: f.names, SkipDrain: true}).Run(f.t.Context(), s.Session); err != nil {
				t.Error(err)
			}
		})
		if left := f.recordsOn("c0").States; len(left) > 0 {
			t.Errorf("the reset left the records %v", left)
		}
		if !strings.Contains(warnings(), "a reset leaves the packages") {
			t.Errorf("the warnings are %q; want one about packages", warnings())
		}
	})
}
