package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// uplink returns the name of this computer's network interface that leads to the machines.
func (f fixture) uplink(t testing.TB) string {
	t.Helper()
	aliases, _ := filepath.Glob("/sys/class/net/kw*/ifalias") // the pattern is valid
	for _, name := range aliases {
		if alias, _ := os.ReadFile(name); strings.HasSuffix(string(alias), " set "+f.Name()+"\n") {
			return filepath.Base(filepath.Dir(name))
		}
	}
	t.Fatal("the set has no network interface on this computer")
	return ""
}

// traffic holds byte counters of network interfaces.
type traffic struct {
	sent     int64            // by the workstation
	received map[string]int64 // by machine, from any source
}

func (o operator) traffic(t testing.TB) traffic {
	t.Helper()
	number := func(text string) int64 {
		n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}

	now := traffic{number(must(t, "cat", "/sys/class/net/"+o.uplink(t)+"/statistics/tx_bytes")), map[string]int64{}}
	for _, m := range o.names(t) {
		now.received[m] = number(o.on(t, m, "cat /sys/class/net/eth0/statistics/rx_bytes"))
	}
	return now
}

// trafficSince returns the bytes that the workstation has sent, and the most that one machine has received.
func (o operator) trafficSince(t testing.TB, before traffic) (sent, share int64) {
	t.Helper()
	now := o.traffic(t)
	for m, received := range now.received {
		share = max(share, received-before.received[m])
	}
	return now.sent - before.sent, share
}

// checkSharing checks that an installation uploaded at most twice one host's share, and left no port open. The machines
// must have had the agent before.
func (o operator) checkSharing(t testing.TB, before traffic, applied output) {
	t.Helper()
	sent, share := o.trafficSince(t, before)
	testlog.Printf(t, "the workstation sent %d MB, and one host received %d MB", sent/1e6, share/1e6)
	if sent > 2*share {
		t.Errorf("the workstation sent more than twice one host's share:\n%s", applied.stderr)
	}
	for _, m := range o.names(t) {
		o.eventuallyOn(t, m, "the agent to stop listening", "ss -Hltn sport 10275 | grep . || echo closed", "closed")
	}
}

// BenchmarkUplink measures the time and the bytes that the workstation needs to install a control plane node and ten
// workers through a link of 100 Mbit/s, including the agents. Runs with and without sharing take turns.
func BenchmarkUplink(b *testing.B) {
	f := newFixture(b, "uplink")
	f.machines(b, "up", "--count", "11")
	must(b, "tc", "qdisc", "add", "dev", f.uplink(b), "root", "tbf", "rate", "100mbit", "burst", "128k", "latency",
		"50ms")
	o := newOperator(b, f, "")
	times := map[string][]time.Duration{}
	megabytes := map[string]float64{}
	for b.Loop() {
		for _, name := range []string{"shared", "unshared"} {
			file := o.file(b, fmt.Sprintf("hostPreparation: {shareBundle: %t}\n", name == "shared"))
			file = strings.Replace(strings.ReplaceAll(file, "[control-plane]", "[worker]"), "[worker]",
				"[control-plane]", 1)
			o.write(b, filepath.Join(o.dir, "cluster.yaml"), file)
			f.machines(b, "reset", "--all")
			before := o.traffic(b)
			start := time.Now()
			r := o.run(b, "apply", "--yes")
			took := time.Since(start)
			if r.code != 0 {
				b.Fatalf("apply exits with %d:\n%s", r.code, r.stderr)
			}

			sent, share := o.trafficSince(b, before)
			testlog.Printf(b, "%s: %.0f s, %.0f MB from the workstation", name, took.Seconds(), float64(sent)/1e6)
			times[name] = append(times[name], took)
			megabytes[name+"-workstation-MB"] += float64(sent) / 1e6
			megabytes[name+"-host-MB"] += float64(share) / 1e6
		}
	}

	reportMedians(b, times)
	for unit, total := range megabytes {
		b.ReportMetric(total/float64(b.N), unit)
	}
}
