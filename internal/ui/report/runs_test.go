package report

import (
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/journal"
)

func TestRunListsStepsUnderTheirSubject(t *testing.T) {
	for _, c := range []struct {
		about                stepname.About
		step, resource       string
		wantFailure, wantRow string
	}{
		{stepname.About{Node: "m5"}, "drain m5", "drain m5", "drain m5: FAILED: no", "1.0s m5 drain m5"},
		{stepname.About{Cluster: true}, "CoreDNS", "object Service kube-system/kube-dns", "CoreDNS: FAILED: no",
			"1.0s (cluster) CoreDNS: Service kube-system/kube-dns"},
		// The journal of an older release states no subject.
		{stepname.About{}, "drain m5", "drain m5", "m1: drain m5: FAILED: no", "1.0s m1 drain m5"},
	} {
		var events []event.Event
		for i, kind := range []event.Kind{event.StepStarted, event.ResourceDone, event.StepFailed} {
			events = append(events, event.Event{Time: time.Unix(int64(i), 0), Kind: kind, Host: "m1", Step: c.step,
				About: c.about, Resource: c.resource, Elapsed: time.Second, Error: "no"})
		}
		var out strings.Builder
		if err := Run(&out, "id", journal.MakeReport(events)); err != nil {
			t.Fatal(err)
		}

		got := strings.Join(strings.Fields(out.String()), " ")
		if !strings.Contains(got, "rounds "+c.wantFailure) || !strings.HasSuffix(got, c.wantRow) {
			t.Errorf("got\n%s\nwant the failure %q and the last row %q", &out, c.wantFailure, c.wantRow)
		}
	}
}
