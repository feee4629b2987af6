package dashboard

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation/overview"
)

func render(t *testing.T, r *Renderer, s overview.Snapshot, now time.Time, known ...string) map[string]part {
	t.Helper()
	parts, err := r.renderParts(views(s, now), known)
	if err != nil {
		t.Fatal(err)
	}
	return parts
}

func TestVerdict(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		name   string
		change func(*overview.Snapshot)
		tone   tone
		title  string
	}{
		{"healthy", func(*overview.Snapshot) {}, good, "prod is healthy"},
		{"nothing read", func(s *overview.Snapshot) { *s = overview.Snapshot{Cluster: "prod"} }, unknown,
			"Connecting to prod…"},
		{"warning", func(s *overview.Snapshot) {
			s.Status.Value.Findings = []plan.Finding{{Severity: plan.Warning}}
		}, warning, "prod is healthy, with 1 warning"},
		{"silent host", func(s *overview.Snapshot) { s.Silent = []string{"w1"} }, bad, "prod is unhealthy"},
		{"expired", func(s *overview.Snapshot) { s.Status.Expires = now }, unknown, "The state of prod is unknown"},
		{"expired, with a silent host", func(s *overview.Snapshot) {
			s.Status.Expires = now
			s.Silent = []string{"w1"}
		}, bad, "prod is unhealthy"},
		{"no quorum", func(s *overview.Snapshot) { s.Status.Value.Etcd.Quorum = status.Unhealthy }, bad,
			"prod is unhealthy: etcd has no quorum"},
	} {
		s := healthySnapshot(5, now)
		c.change(&s)
		if got := views(s, now)["verdict"].(*verdictView); got.Tone != c.tone || got.Title != c.title {
			t.Errorf("%s: the verdict is %s %q; want %s %q", c.name, got.Tone, got.Title, c.tone, c.title)
		}
		render(t, newRenderer(t), s, now)
	}
}

func TestSilentHostsTurnRedAndUseUpTheMargin(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		silent []string
		tone   tone
		margin string
	}{
		{nil, good, "3 of 3 members are healthy; 1 may fail"},
		{[]string{"cp2"}, warning, "2 of 3 members are healthy, 1 unknown; none of them may fail"},
		{[]string{"cp1", "cp2"}, unknown, "quorum unknown: 1 of 3 members are healthy, 2 unknown; a quorum needs 2"},
	} {
		s := healthySnapshot(5, now)
		s.Silent = c.silent
		v := views(s, now)["cluster"].(*clusterView)
		if got := v.Etcd[0].Summary; got.Tone != c.tone || got.Detail != c.margin {
			t.Errorf("without %q, etcd is %s %q; want %s %q", c.silent, got.Tone, got.Detail, c.tone, c.margin)
		}
		for _, p := range v.ControlPlanes {
			silent := slices.Contains(c.silent, p.Tile.Name)
			if (p.Tile.Tone == bad) != silent || (p.Programs[0].Tone == unknown) != silent {
				t.Errorf("without %q, a control plane is shown as %+v", c.silent, p)
			}
		}
		if !s.Status.Value.Etcd.Members[1].Leader {
			t.Errorf("without %q, the snapshot was modified", c.silent)
		}
	}
}

func TestAMatchExpiresWithASilentHost(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		plan   overview.Plan
		silent []string
		want   string
	}{
		{overview.Plan{Match: overview.Matches}, nil, "Matches the cluster"},
		{overview.Plan{Match: overview.Matches}, []string{"w1"}, "Out of date"},
		{overview.Plan{Match: overview.Differs, Hosts: 1}, []string{"w1"}, "Differs on 1 host"},
		{overview.Plan{Match: overview.Differs}, nil, "Differs in the cluster's objects"},
	} {
		s := healthySnapshot(5, now)
		s.Plan.Value = c.plan
		s.Silent = c.silent
		if got := views(s, now)["summary"].(*summaryView).Facts[0].Text; got != c.want {
			t.Errorf("with %+v and without %q, the cluster file is %q; want %q", c.plan, c.silent, got, c.want)
		}
	}
}

func TestEveryOutdatedPartIsMarked(t *testing.T) {
	read := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	parts := render(t, newRenderer(t), withTrouble(healthySnapshot(5, read), 2), read.Add(2*time.Hour))
	for id, p := range parts {
		var want []string
		switch id {
		case "summary":
			if strings.Count(string(p.HTML), `class="unknown"`) != 4 {
				t.Errorf("the summary has a fact that is not unknown:\n%s", p.HTML)
			}
		case "verdict":
			want = []string{"Out of date", "2027-01-04 12:00 UTC"}
		case "hosts":
			want = []string{`class="stale"`}
		case "backups":
			want = []string{"card stale", "Cannot be read", "the request timed out", "2027-01-04 12:00 UTC"}
		default:
			want = []string{"card stale", "Out of date", "2027-01-04 12:00 UTC"}
		}

		for _, text := range want {
			if !strings.Contains(string(p.HTML), text) {
				t.Errorf("the part %s lacks %q:\n%s", id, text, p.HTML)
			}
		}
	}
}

func TestOnlyChangedPartsAreSent(t *testing.T) {
	r := newRenderer(t)
	now := time.Now()
	s := healthySnapshot(5, now)
	var known []string
	for _, p := range render(t, r, s, now) {
		known = append(known, p.Version)
	}

	s.Status.Time = now.Add(5 * time.Second)
	s.Runs.Time = s.Status.Time
	changed := slices.Sorted(maps.Keys(render(t, r, s, s.Status.Time, known...)))
	if want := []string{"verdict"}; !slices.Equal(changed, want) {
		t.Errorf("after a reading without changes, the parts %q are sent; want %q", changed, want)
	}
}

// TestAllTextIsFilteredAndEscaped puts a secret and markup into every string of a snapshot and of a run.
func TestAllTextIsFilteredAndEscaped(t *testing.T) {
	now := time.Now()
	poison := func(text string) string { return text + " MARKER " + hostile }
	s := withTrouble(healthySnapshot(5, now), 2)
	filterText(&s, poison)
	r, err := NewRenderer(func(text string) string { return strings.ReplaceAll(text, "MARKER", "(hidden)") },
		func(string) ([]event.Event, error) {
			events := runEvents(now)
			filterText(&events, poison)
			return events, nil
		})
	if err != nil {
		t.Fatal(err)
	}

	var page strings.Builder
	if err := r.WriteFile(&page, s, now); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]int{"MARKER": 0, "<img": 0, "<script": 1} {
		if got := strings.Count(page.String(), text); got != want {
			t.Errorf("the page contains %q %d times; want %d", text, got, want)
		}
	}
	if !strings.Contains(page.String(), "(hidden) &lt;img") {
		t.Error("the page lacks the filtered and escaped text")
	}
	if got := s.Status.Value.Findings[0].Message; !strings.Contains(got, "MARKER") {
		t.Errorf("rendering changed the snapshot's message to %q", got)
	}
}

func TestProblemsAreGroupedByCause(t *testing.T) {
	now := time.Now()
	causes := views(withTrouble(healthySnapshot(203, now), 1), now)["problems"].(*problemsView).Causes
	var got []string
	for _, c := range causes {
		got = append(got, fmt.Sprintf("%s %s (%s): %d", c.Tone, c.Title, c.Hosts, len(c.Shown)+len(c.More)+c.Omitted))
	}
	want := []string{"bad Host unreachable (cp3, w[1-200]): 201", "warning Pod stuck creating (): 1",
		"warning Backup overdue (): 1"}
	if !slices.Equal(got, want) {
		t.Errorf("the causes are %q; want %q", got, want)
	}
}

func TestReasonTitle(t *testing.T) {
	for reason, want := range map[condition.Reason]string{
		condition.VIPUnassigned: "VIP unassigned", condition.NoPodRoute: "No Pod route",
		condition.ClusterDNSDown: "Cluster DNS down", condition.Crashed: "Crashed",
	} {
		if got := reasonTitle(reason); got != want {
			t.Errorf("reasonTitle(%s) = %q; want %q", reason, got, want)
		}
	}
}

func TestSplitRemedy(t *testing.T) {
	for text, want := range map[string][]remedyPiece{
		`Set "a b", then run "kubewright apply" again`: {{`Set "a b", then run `, "kubewright apply"}, {" again", ""}},
		"Run as root on cp1:\netcdctl a\netcdctl b":    {{"Run as root on cp1:\n", "etcdctl a\netcdctl b"}},
	} {
		if got := splitRemedy(text); !slices.Equal(got, want) {
			t.Errorf("splitRemedy(%q) = %q; want %q", text, got, want)
		}
	}
}

// BenchmarkPage measures the whole page for 5,000 hosts, and the answer to a browser that is up to date.
func BenchmarkPage(b *testing.B) {
	now := time.Now()
	r := newRenderer(b)
	for _, c := range []struct {
		name     string
		snapshot overview.Snapshot
	}{
		{"healthy", healthySnapshot(5000, now)},
		{"all workers down", withTrouble(healthySnapshot(5000, now), 1)},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				if err := r.WriteFile(io.Discard, c.snapshot, now); err != nil {
					b.Fatal(err)
				}
			}
		})
	}

	b.Run("unchanged", func(b *testing.B) {
		s := healthySnapshot(5000, now)
		var known []string
		for b.Loop() {
			parts, err := r.renderParts(views(s, now), known)
			if err != nil {
				b.Fatal(err)
			}
			for _, p := range parts {
				known = append(known, p.Version)
			}
		}
	})
}
