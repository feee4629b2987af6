package picture

import (
	"bytes"
	"encoding/xml"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/ui"
)

var update = flag.Bool("update", false, "regenerate the golden files")

var began = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// at sets an event's time to the given number of seconds after the start.
func at(seconds float64, v event.Event) event.Event {
	v.Time = began.Add(time.Duration(seconds * float64(time.Second)))
	return v
}

// eventful holds the events of a run that exercises everything the HTML timeline can show. The run first waits for
// another run's lock. Hosts m1 and m2 complete their steps over two plan-and-apply passes, m2 after a lost connection;
// m3 is unreachable; m4 fails; and m5 waits for its turn to be disrupted and is interrupted.
var eventful = []event.Event{
	at(0, event.Event{Kind: event.RunStarted, Message: "apply prod"}),
	at(0.1, event.Event{Kind: event.HostConnecting, Host: "m1", Message: "connecting"}),
	at(0.1, event.Event{Kind: event.HostConnecting, Host: "m2", Message: "connecting"}),
	at(0.1, event.Event{Kind: event.HostConnecting, Host: "m3", Message: "connecting"}),
	at(0.8, event.Event{Kind: event.HostConnecting, Host: "m1", Message: "uploading the agent (23.5 MB)"}),
	at(2, event.Event{Kind: event.HostConnected, Host: "m1", Elapsed: 1900 * time.Millisecond}),
	at(2, event.Event{Kind: event.HostConnected, Host: "m2", Elapsed: 1900 * time.Millisecond}),
	at(2, event.Event{Kind: event.HostConnected, Host: "m4", Elapsed: 1900 * time.Millisecond}),
	at(2, event.Event{Kind: event.HostConnected, Host: "m5", Elapsed: 1900 * time.Millisecond}),
	at(5, event.Event{Kind: event.HostFailed, Host: "m3", Error: "m3: dialling 10.0.0.13:22: no route to host"}),
	at(5, event.Event{Kind: event.LockWaiting, Host: "m1", Message: "waiting: ann is applying prod from desk"}),
	at(8, event.Event{Kind: event.LockTaken}),
	at(10, event.Event{Kind: event.RoundStarted, Total: 7}),
	at(10, event.Event{Kind: event.StepFailed, Host: "m4", Step: "time",
		Error: "m4: file /etc/chrony/chrony.conf: what is there could not be found out"}),
	at(10, event.Event{Kind: event.StepStarted, Host: "m1", Step: "runtime"}),
	at(10, event.Event{Kind: event.StepStarted, Host: "m2", Step: "runtime"}),
	at(10, event.Event{Kind: event.StepStarted, Host: "m4", Step: "runtime"}),
	at(10.5, event.Event{Kind: event.ResourceDone, Host: "m1", Step: "runtime",
		Resource: "file /etc/containerd/config.toml", Elapsed: 200 * time.Millisecond}),
	at(14, event.Event{Kind: event.ResourceDone, Host: "m1", Step: "runtime", Resource: "program containerd",
		Elapsed: 3500 * time.Millisecond}),
	at(14, event.Event{Kind: event.StepWaiting, Host: "m1", Step: "runtime",
		Message: "runtime-answers containerd: connection refused"}),
	at(16, event.Event{Kind: event.StepDone, Host: "m1", Step: "runtime"}),
	at(17, event.Event{Kind: event.StepFailed, Host: "m4", Step: "runtime",
		Error: "m4: program containerd: no space left on device"}),
	at(17, event.Event{Kind: event.StepSkipped, Host: "m4", Step: "kubelet",
		Message: "runtime: m4 runtime: program containerd: no space left on device"}),
	at(18, event.Event{Kind: event.HostLost, Host: "m2"}),
	at(18, event.Event{Kind: event.StepRetried, Host: "m2", Step: "runtime", Message: "m2: its connection ended"}),
	at(19, event.Event{Kind: event.HostConnecting, Host: "m2", Message: "connecting"}),
	at(20, event.Event{Kind: event.HostConnected, Host: "m2", Elapsed: time.Second}),
	at(20, event.Event{Kind: event.ResourceStarted, Host: "m2", Step: "runtime", Resource: "program containerd"}),
	at(24, event.Event{Kind: event.ResourceDone, Host: "m2", Step: "runtime", Resource: "program containerd",
		Elapsed: 4 * time.Second}),
	at(24, event.Event{Kind: event.StepDone, Host: "m2", Step: "runtime"}),
	at(24, event.Event{Kind: event.StepStarted, Host: "m1", Step: "control plane", After: "m2 runtime"}),
	at(32, event.Event{Kind: event.StepDone, Host: "m1", Step: "control plane"}),
	at(34, event.Event{Kind: event.RoundStarted, Total: 2}),
	at(34, event.Event{Kind: event.StepStarted, Host: "m1", Step: "kubelet"}),
	at(38, event.Event{Kind: event.StepDone, Host: "m1", Step: "kubelet"}),
	at(38, event.Event{Kind: event.StepStarted, Host: "m5", Step: "kubelet"}),
	at(40, event.Event{Kind: event.RunInterrupted,
		Message: "finishing what is in progress; interrupt again to cut it off"}),
	at(42, event.Event{Kind: event.RunDone, Error: "interrupted"}),
}

// drawn renders a run as an HTML page.
func drawn(t *testing.T, events []event.Event) string {
	t.Helper()
	var b bytes.Buffer
	if err := Write(&b, "20260301-120000-aaaaaa", journal.MakeTimeline(events)); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestPicture(t *testing.T) {
	got := drawn(t, eventful)
	const golden = "testdata/eventful.golden.html"
	if *update {
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatalf("%v; go test -update writes it", err)
	}

	if got != string(want) {
		t.Errorf("%s differs; go test -update rewrites it:\n%s", golden,
			strings.Join(resource.UnmaskedDiff(string(want), got), "\n"))
	}
}

// TestHostile checks that text from hosts, files and users is escaped and never becomes markup.
func TestHostile(t *testing.T) {
	for _, hostile := range []string{
		`<script>alert(1)</script>`, `]]></script><script>alert(1)</script>`, `"><img src=x onerror=alert(1)>`,
		`' onmouseover='alert(1)`,
		`</title></svg></style><b>`,
		`{{.Chart}}`, `javascript:alert(1)`, `&lt;b&gt;&#60;b>`, "<!--", "\x1b[31mred\x00", "\u202eder", "\xff\xfe",
	} {
		events := slices.Clone(eventful)
		for i, v := range events {
			for _, field := range []*string{&v.Host, &v.Step, &v.Resource, &v.Message, &v.Error} {
				if *field != "" {
					*field += hostile
				}
			}
			if v.After != "" {
				v.After = "m2" + hostile + " runtime" + hostile
			}
			events[i] = v
		}

		got := drawn(t, events)
		elements, text := parse(t, got)
		want, _ := parse(t, drawn(t, eventful))
		if !maps.Equal(namesOf(elements), namesOf(want)) {
			t.Errorf("with %q, the page has the elements %v, want %v", hostile, namesOf(elements), namesOf(want))
		}

		for _, part := range []string{"apply prod", "no space left on device",
			"runtime-answers containerd: connection refused", "program containerd"} {
			if said := part + shown(hostile); !strings.Contains(text, said) {
				t.Errorf("%q is not shown", said)
			}
		}
	}
}

// shown replaces control characters and invalid UTF-8 in a text, as Write does for the HTML page.
func shown(text string) string {
	return strings.NewReplacer("\x1b", "\ufffd", "\x00", "\ufffd", "\u202e", "\ufffd", "\xff\xfe",
		"\ufffd").Replace(text)
}

// namesOf returns the set of element and attribute names, without their counts.
func namesOf(elements map[string]int) map[string]bool {
	all := map[string]bool{}
	for name := range elements {
		all[name] = true
	}
	return all
}

// parse returns the elements and attributes of a page, and its text. It fails the test if elements are not properly
// nested.
func parse(t *testing.T, page string) (elements map[string]int, text string) {
	t.Helper()
	d := xml.NewDecoder(strings.NewReader(strings.TrimPrefix(page, "<!doctype html>")))
	d.Strict = false
	d.AutoClose = xml.HTMLAutoClose
	d.Entity = xml.HTMLEntity
	elements = map[string]int{}
	var all strings.Builder
	var open []string
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}

		switch token := token.(type) {
		case xml.StartElement:
			open = append(open, token.Name.Local)
			elements[token.Name.Local]++
			for _, a := range token.Attr {
				elements[token.Name.Local+" "+a.Name.Local]++
			}
		case xml.EndElement:
			if len(open) == 0 || open[len(open)-1] != token.Name.Local {
				t.Fatalf("unexpected end tag %s inside %v", token.Name.Local, open)
			}
			open = open[:len(open)-1]
		case xml.CharData:
			all.Write(token)
		}
	}

	if len(open) > 0 {
		t.Errorf("unclosed elements %v", open)
	}
	return elements, all.String()
}

// fleet returns a run with ten steps on each of many hosts. The last step runs on at most 20 hosts at a time. One host
// in a hundred fails at its sixth step, and one host is 7 s slower.
func fleet(hosts int) []event.Event {
	var events []event.Event
	add := func(seconds float64, v event.Event) { events = append(events, at(seconds, v)) }
	add(0, event.Event{Kind: event.RunStarted, Message: "apply prod"})
	for i := range hosts {
		add(2, event.Event{Kind: event.HostConnected, Host: fmt.Sprintf("worker%d", i), Elapsed: time.Second})
	}

	add(3, event.Event{Kind: event.RoundStarted, Total: 10 * hosts})
	for i := range hosts {
		host := fmt.Sprintf("worker%d", i)
		begin := 3 + float64(i)/1000
		for n := range 10 {
			step := fmt.Sprintf("step %d", n)
			took := 1 + float64((i*7+n*3)%11)/10
			if i == hosts/2 && n == 3 {
				took += 7
			}
			if n == 9 {
				begin = max(begin, 25+float64(i/20)*3)
			}

			v := event.Event{Host: host, Step: step}
			if n > 0 {
				v.After = fmt.Sprintf("%s step %d", host, n-1)
			}
			v.Kind = event.StepStarted
			add(begin, v)

			for r := range 5 {
				v := event.Event{Kind: event.ResourceDone, Host: host, Step: step,
					Resource: fmt.Sprintf("file /etc/containerd/%d.toml", r), Elapsed: 100 * time.Millisecond}
				add(begin+took*float64(r+1)/6, v)
			}

			begin += took
			if i%100 == 99 && n == 5 {
				add(begin, event.Event{Kind: event.StepFailed, Host: host, Step: step,
					Error: host + ": no space left on device"})
				break
			}
			add(begin, event.Event{Kind: event.StepDone, Host: host, Step: step})
		}
	}

	slices.SortStableFunc(events, func(a, b event.Event) int { return a.Time.Compare(b.Time) })
	return append(events, event.Event{Time: events[len(events)-1].Time.Add(time.Second), Kind: event.RunDone,
		Error: "the run did not complete"})
}

// TestManyHosts checks that a page with 500 hosts shows all of them and stays small enough for browsers.
func TestManyHosts(t *testing.T) {
	events := fleet(500)
	page := drawn(t, events)
	if len(page) > 500_000 {
		t.Errorf("the page has %d bytes", len(page))
	}
	if _, text := parse(t, page); !strings.Contains(text,
		"worker99, worker199, worker299, worker399, worker499: step 5") {
		t.Error("the page does not group hosts with the same failure")
	}

	c := draw(journal.MakeTimeline(events))
	if len(c.Rows) != 1+maxFull || len(c.Thin.Rows) != 500-maxFull ||
		c.Thin.Name+": "+c.Thin.Tell != "476 more: one line per host, slowest first; half of them finished by 1m2s" {
		t.Fatalf("%d full rows and %d thin rows, titled %s: %s", len(c.Rows), len(c.Thin.Rows), c.Thin.Name, c.Thin.Tell)
	}

	below := 0
	for _, r := range c.Rows {
		for _, b := range r.Bars {
			if b.Y < below {
				t.Errorf("a bar of %s is at %d, within the row above", r.Name, b.Y)
			}
		}
		for _, b := range r.Bars {
			below = max(below, b.Y+barHeight)
		}
	}

	for _, r := range c.Thin.Rows {
		if r.Y < below || len(r.Segments) == 0 {
			t.Errorf("a thin line at %d with %d segments is empty or overlaps the one above", r.Y, len(r.Segments))
		}
		below = r.Y + thinHeight
	}

	if below > c.Height {
		t.Errorf("the lines end at %d, below the chart's height of %d", below, c.Height)
	}
	many := &journal.Timeline{Elapsed: 10 * time.Second}
	for i := range maxFull + maxThin + 7 {
		h := &journal.HostTimeline{Name: fmt.Sprintf("worker%d", i),
			Connecting: []*journal.Span{{Spent: journal.Spent{Elapsed: time.Duration(i) * time.Millisecond}}}}
		many.Hosts = append(many.Hosts, h)
	}

	for _, h := range many.Hosts[100:200] {
		h.Connecting[0].State = journal.Failed
	}

	if c := draw(many); len(c.Thin.Rows) != maxThin ||
		!strings.HasPrefix(c.Thin.Tell,
			"one line per host, failed hosts first, then the slowest; half of them finished by 1.0s") ||
		!strings.Contains(c.Thin.Tell, "the 7 that finished first are omitted") {
		t.Errorf("with more than maxThin hosts, got %d lines: %s", len(c.Thin.Rows), c.Thin.Tell)
	}
}

func TestFold(t *testing.T) {
	timeline := journal.MakeTimeline(fleet(500))
	full, thin := fold(timeline)
	var names []string
	for _, h := range full {
		names = append(names, h.Name)
	}

	if !slices.IsSortedFunc(names, ui.CompareNames) {
		t.Errorf("the full rows are not sorted: %q", names)
	}
	path := map[string]bool{}
	for _, s := range timeline.Critical {
		path[s.Host] = true
	}

	if on := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !path[name] }); len(
		on) < maxFull/3 || !slices.Contains(on, "worker250") {
		t.Errorf("%d hosts are on the critical path, but only %q are drawn in full", len(path), on)
	}
	for _, name := range []string{"worker99", "worker199", "worker299", "worker399", "worker499"} {
		if !slices.Contains(names, name) {
			t.Errorf("%s failed, and is not among %q", name, names)
		}
	}

	if !slices.IsSortedFunc(thin, func(a, b *journal.HostTimeline) int { return int(ended(b) - ended(a)) }) {
		t.Error("the thin rows are not sorted by end time")
	}
	few := journal.MakeTimeline(fleet(maxFull))
	if full, thin := fold(few); len(full) != maxFull || len(thin) != 0 {
		t.Errorf("of %d, %d are drawn in full", maxFull, len(full))
	}
}

// TestLanes checks that timeline bars do not overlap, and that bars on the critical path are in the top line of their
// row.
func TestLanes(t *testing.T) {
	var spans []*journal.Span
	for i := range 60 { // Generate bars of which some overlap and some have zero length.
		spans = append(spans, &journal.Span{Spent: journal.Spent{Begin: time.Duration(i*37%20) * time.Second,
			Elapsed: time.Duration(i%4) * time.Second}})
	}

	for i := range 5 {
		spans = append(spans, &journal.Span{Spent: journal.Spent{Begin: time.Duration(4*i) * time.Second,
			Elapsed: 4 * time.Second}, Critical: i + 1})
	}

	placed := 0
	for i, lane := range pack(spans) {
		for j, s := range lane {
			placed++
			if s.Critical > 0 && i > 0 {
				t.Errorf("a critical span is in lane %d", i)
			}
			if j > 0 && (lane[j-1].End() > s.Begin || lane[j-1].Begin == s.Begin) {
				t.Errorf("in lane %d, the span that starts at %s overlaps the one that ends at %s", i, s.Begin, lane[j-1].End())
			}
		}
	}

	if placed != len(spans) {
		t.Errorf("%d of %d are drawn", placed, len(spans))
	}
}

func TestPlace(t *testing.T) {
	for name, c := range map[string]struct {
		within, right, taken float64
		want                 label
	}{
		"within":                       {0.4, 0.4, 0, label{"kubelet", false, "w300"}},
		"outside":                      {0.01, 0.5, 0, label{"kubelet", true, "w300"}},
		"outside instead of truncated": {0.04, 0.05, 0, label{"kubelet", true, "w1200"}},
		"cut":                          {0.04, 0.01, 0, label{"kubelet", false, "w800"}},
		"next to another label":        {0.01, 0.5, 300, label{"kubelet", true, "w800"}},
		"nowhere":                      {0.0001, 0.0001, 0, label{"kubelet", false, ""}},
	} {
		if got := place("kubelet", leastLabel, c.within, c.right, c.taken); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}

	for _, w := range labelWidths {
		if rule := fmt.Sprintf("@container (min-width: %dpx) { .plot text.w%d { display: inline } }", w,
			w); !strings.Contains(page, rule) {
			t.Errorf("the page has no rule for labels of charts of %d pixels", w)
		}
	}
}

func TestTicks(t *testing.T) {
	for total, want := range map[time.Duration]string{
		time.Millisecond:       "",
		900 * time.Millisecond: "200ms 400ms 600ms 800ms",
		138 * time.Second:      "20s 40s 1m 1m20s 1m40s 2m",
		25 * time.Minute:       "5m 10m 15m 20m",
		5 * time.Hour:          "1h 2h 3h 4h",
		1000 * time.Hour:       "125h 250h 375h 500h 625h 750h 875h",
	} {
		var got []string
		for _, k := range ticks(total) {
			got = append(got, k.Text)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s has %q, want %q", total, got, want)
		}
	}
}

func TestMarks(t *testing.T) {
	timeline := &journal.Timeline{Rounds: []time.Duration{10 * time.Second, 12 * time.Second, 70 * time.Second},
		Interrupts: []time.Duration{95 * time.Second}}
	var got []string
	for _, m := range marks(timeline, 100*time.Second) {
		got = append(got, fmt.Sprintf("%s %s %t %t", m.X, m.Text, m.Named, m.Left))
	}
	want := []string{"10% round 1 true false", "12% round 2 false false", "70% round 3 true false",
		"95% interrupted true true"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestUnion(t *testing.T) {
	s := func(begin, elapsed int) journal.Pause {
		return journal.Pause{Begin: time.Duration(begin) * time.Millisecond,
			Elapsed: time.Duration(elapsed) * time.Millisecond}
	}
	got := union([]journal.Pause{s(5000, 1000), s(1000, 2000), s(2000, 100), s(3005, 500), s(9900, 500)},
		10*time.Second)
	want := [][2]float64{{0.1, 0.3505}, {0.5, 0.6}, {0.99, 1}}
	if !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestNames(t *testing.T) {
	sorted := []string{"", "a", "a1", "a01b", "a2", "a10", "a10b", "b"}
	for i := range sorted {
		for j := range sorted {
			if got, want := ui.CompareNames(sorted[i], sorted[j]), i-j; (got < 0) != (want < 0) ||
				(got > 0) != (want > 0) {
				t.Errorf("CompareNames(%q, %q) = %d; want the sign of %d", sorted[i], sorted[j], got, want)
			}
		}
	}

	for name, want := range map[string]string{
		"worker007": "worker007", "prod-eu-west-worker-0123": "prod-eu…ker-0123",
		"éééééééééééééééééé": "ééééééé…éééééééé"} {
		if got := shorten(name, 16); got != want {
			t.Errorf("%s is shortened to %s, want %s", name, got, want)
		}
	}

	for text, want := range map[string]string{"short": "short", "no route to host": "no route…", "two\nlines": "two…"} {
		if got := cut(text, 9); got != want {
			t.Errorf("%q is cut to %q, want %q", text, got, want)
		}
	}
}

// TestDamaged checks that incomplete or nonsensical event logs are drawn as far as possible.
func TestDamaged(t *testing.T) {
	backwards := slices.Clone(eventful)
	slices.Reverse(backwards)
	noTime := slices.Clone(eventful)
	for i := range noTime {
		noTime[i].Time = began
	}

	for name, events := range map[string][]event.Event{
		"none": nil, "one": eventful[:1], "killed": eventful[:26], "backwards": backwards, "no time": noTime,
		"no beginning": eventful[20:],
	} {
		page := drawn(t, events)
		if _, text := parse(t, page); !strings.Contains(text, "Where the time went") {
			t.Errorf("%s: the page is\n%s", name, page)
		}
		for _, wrong := range []string{"NaN", "Inf", ` x="-`, ` width="-`, ` height="-`, "%!"} {
			if strings.Contains(page, wrong) {
				t.Errorf("%s: there is %q in the page", name, wrong)
			}
		}
	}
}
