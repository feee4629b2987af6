package e2e

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// checkDamagedRecords damages two records on a control plane host. status must warn about them, and apply must repair
// them without a restart. The cluster must be healthy, and never have been rebooted by Kubewright.
func (o operator) checkDamagedRecords(t *testing.T) {
	t.Helper()
	const finishedReboot = `{"id":"earlier","serial":1,"closed":true}`
	for _, m := range []string{"m1", "m3"} {
		o.on(t, m, "printf %s '"+finishedReboot+"' >"+facts.RebootRequestFile)
	}
	o.on(t, "m2", "printf '{' >"+facts.ProofsFile+" && : >"+facts.RebootRequestFile)
	running := o.running(t, "m2")

	want := []string{"warning m2 " + facts.ProofsFile, "warning m2 " + facts.RebootRequestFile}
	if got := o.recordFindings(t); !slices.Equal(got, want) {
		t.Errorf("with damaged records, status reports %q; want %q", got, want)
	}

	o.must(t, "apply", "--yes")
	if got := o.recordFindings(t); len(got) > 0 {
		t.Errorf("after apply, status reports %q", got)
	}
	mentions(t, o.on(t, "m2", "cat "+facts.RebootRequestFile), finishedReboot)
	if now := o.running(t, "m2"); now != running {
		t.Errorf("the repair restarted a service on m2:\n%s\n%s", running, now)
	}
}

// recordFindings returns the severity, host and subject of the findings of status about damaged records and unreachable
// hosts.
func (o operator) recordFindings(t *testing.T) []string {
	t.Helper()
	r := o.run(t, "status", "--output", "json")
	var s status.Status
	if err := json.Unmarshal([]byte(r.stdout), &s); err != nil {
		t.Fatalf("cannot parse the output of status: %v\n%s%s", err, r.stdout, r.stderr)
	}

	relevant := lists.Filter(s.Findings,
		func(f plan.Finding) bool { return f.Is(condition.DamagedRecord, condition.HostUnreachable) })
	return lists.Map(relevant,
		func(f plan.Finding) string { return string(f.Severity) + " " + f.Host + " " + f.Subject })
}
