package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/component/addon/dns"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/event"
)

// lookUp asks the name server at $dns for the API's name, by TCP, as RFC 1035 has it: a length, a header, and the
// question for an address. CoreDNS repeats the name in its answer, of 108 bytes with the length, where that fits.
const lookUp = `exec 3<>/dev/tcp/$dns/53 && printf '\0\66\0\1\1\0\0\1\0\0\0\0\0\0\12kubernetes\7default\3svc\7cluster\5local\0\0\1\0\1' >&3 &&
	timeout 1 head -c 108 <&3 | od -An -tx1 | tr -d ' \n' | grep -q 0a600001 && echo answered`

// built has a cluster be made, and says after how long all nodes were ready and names answered, and after how long the
// apply ended: it waits until metrics-server has measured twice, which that does every 15 s.
func (o operator) built(t testing.TB) (ready, done time.Duration) {
	t.Helper()
	start := time.Now()
	s := o.start(t, "apply", "--yes", "--output", "json")
	// To ask costs the machines work, so that begins when there may be an answer.
	if _, ok := s.until(func(v event.Event) bool {
		return v.Kind == event.StepDone && (v.Step == network.Step || v.Step == dns.Step)
	}); ok {
		o.answers(t)
	}
	ready = time.Since(start)
	if code := s.end(); code != 0 {
		t.Fatalf("apply exits with %d:\n%s", code, s.stderr.String())
	}
	return ready, time.Since(start)
}

// answers waits until all nodes are ready and names are answered.
func (o operator) answers(t testing.TB) {
	t.Helper()
	o.eventually(t, "all nodes to be ready", kubectl+"get nodes --no-headers | grep -cw Ready", "5")
	o.eventually(t, "names to be answered", `dns=$(`+kubectl+
		`-n kube-system get service kube-dns -o jsonpath={.spec.clusterIP}) && `+lookUp, "answered")
}

// BenchmarkCluster measures what whoever builds a cluster waits for: five fresh machines until all nodes are ready and
// names are answered, packages, binaries and images included, and until apply ends; and a plan and an apply that find
// nothing to do: the median of each. Where the time went is printed for each.
func BenchmarkCluster(b *testing.B) {
	f := newFixture(b, "cluster-bench")
	f.machines(b, "up", "--count", "5")
	o := newOperator(b, f, "")
	var ready, done, plan, again []time.Duration
	for b.Loop() {
		b.StopTimer()
		f.machines(b, "reset", "--all")
		b.StartTimer()
		r, d := o.built(b)
		ready, done = append(ready, r), append(done, d)
		b.StopTimer()
		b.Log(o.must(b, "runs", "show"))
		start := time.Now()
		o.must(b, "plan")
		plan = append(plan, time.Since(start))
		start = time.Now()
		if got := o.must(b, "apply", "--yes"); !strings.Contains(got, "nothing to do") {
			b.Errorf("a second apply says:\n%s", got)
		}
		again = append(again, time.Since(start))
		b.StartTimer()
	}
	for name, all := range map[string][]time.Duration{"ready": ready, "done": done, "plan-again": plan,
		"apply-again": again} {
		slices.Sort(all)
		b.ReportMetric(all[len(all)/2].Seconds(), name+"-median-s")
	}
}
