package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/component/addon/dns"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// lookUp queries the name server at $dns over TCP for the kubernetes Service. The query is a length, a header and a
// question for an A record, as in RFC 1035. CoreDNS repeats the name in its answer if there is room, which makes it 108
// bytes including the length.
const lookUp = `exec 3<>/dev/tcp/$dns/53 && printf '\0\66\0\1\1\0\0\1\0\0\0\0\0\0\12kubernetes\7default\3svc\7cluster\5local\0\0\1\0\1' >&3 &&
	timeout 1 head -c 108 <&3 | od -An -tx1 | tr -d ' \n' | grep -q 0a600001 && echo answered`

// built builds a cluster. It returns the time until all nodes were ready and DNS answered, and the time until apply
// exited. The latter includes waiting for two samples from metrics-server, which scrapes every 15 s.
func (o operator) built(t testing.TB) (ready, done time.Duration) {
	t.Helper()
	start := time.Now()
	s := o.start(t, "apply", "--yes", "--output", "json")
	// Polling loads the machines, so start only when it can succeed.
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

// answers waits until all nodes are ready and the cluster DNS answers.
func (o operator) answers(t testing.TB) {
	t.Helper()
	o.eventually(t, "all nodes to be ready", kubectl+"get nodes --no-headers | grep -cw Ready", "5")
	o.eventually(t, "the cluster DNS to answer", `dns=$(`+kubectl+
		`-n kube-system get service kube-dns -o jsonpath={.spec.clusterIP}) && `+lookUp, "answered")
}

// BenchmarkCluster measures the median time from five fresh machines until all nodes are ready and DNS answers,
// including the installation of packages, binaries and images, and until apply exits. It also measures a no-op plan and
// a no-op apply, and prints each installation's critical path.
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
		ready = append(ready, r)
		done = append(done, d)
		b.StopTimer()
		testlog.Print(b, o.must(b, "runs", "show"))

		start := time.Now()
		o.must(b, "plan")
		plan = append(plan, time.Since(start))
		start = time.Now()
		if got := o.must(b, "apply", "--yes"); !strings.Contains(got, "nothing to do") {
			b.Errorf("the second apply was not a no-op:\n%s", got)
		}
		again = append(again, time.Since(start))
		b.StartTimer()
	}

	reportMedians(b, map[string][]time.Duration{"ready": ready, "done": done, "plan-again": plan, "apply-again": again})
}

// BenchmarkOneHost measures the median time from one fresh machine until an application answers through its Service,
// and until apply exits. The application's image is loaded and deployed as soon as the cluster DNS is rolled out.
func BenchmarkOneHost(b *testing.B) {
	f := newFixture(b, "one-host-bench")
	f.machines(b, "up", "--count", "1")
	o := newOperator(b, f, "")
	o.write(b, filepath.Join(o.dir, "cluster.yaml"),
		strings.Replace(o.file(b, ""), "[control-plane]", "[control-plane, worker]", 1))
	image := b.TempDir()
	o.write(b, filepath.Join(image, "testserver.tar"), must(b, buildProgram(b, "../testserver"), "image"))

	var answers, done []time.Duration
	for b.Loop() {
		f.machines(b, "reset", "--all")
		start := time.Now()
		s := o.start(b, "apply", "--yes", "--output", "json")
		if _, ok := s.until(func(v event.Event) bool { return v.Kind == event.StepDone && v.Step == dns.Step }); ok {
			o.copyTo(b, "m1", image, "/root/image")
			o.on(b, "m1", "ctr --namespace k8s.io images import /root/image/testserver.tar")
			o.kube(b, "create deployment web --image "+testImage+" -- /testserver serve 8080")
			address := o.kube(b, "expose deployment web --port 80 --target-port 8080 -o jsonpath={.spec.clusterIP}")
			o.eventually(b, "the application to answer", `timeout 1 bash -c 'exec 3<>/dev/tcp/`+address+
				`/80 && printf "GET /healthz HTTP/1.0\r\n\r\n" >&3 && cat <&3'`, "200 OK")
		}

		answers = append(answers, time.Since(start))
		if code := s.end(); code != 0 {
			b.Fatalf("apply exits with %d:\n%s", code, s.stderr.String())
		}
		done = append(done, time.Since(start))
		testlog.Print(b, o.must(b, "runs", "show"))
	}

	reportMedians(b, map[string][]time.Duration{"answers": answers, "done": done})
}

// reportMedians reports the median of each named series, in seconds.
func reportMedians(b *testing.B, series map[string][]time.Duration) {
	b.Helper()
	for name, all := range series {
		slices.Sort(all)
		b.ReportMetric(all[len(all)/2].Seconds(), name+"-median-s")
	}
}
