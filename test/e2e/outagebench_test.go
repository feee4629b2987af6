package e2e

import (
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// BenchmarkRollbackAfterOutage times a rollback on one host whose API has been down for three minutes, after which
// the other components retry rarely. It ends when a new Deployment has a scheduled Pod.
func BenchmarkRollbackAfterOutage(b *testing.B) {
	const outage = 3 * time.Minute
	f := newFixture(b, "outage-bench")
	f.machines(b, "up", "--count", "1")
	o := newOperator(b, f, "")
	good := o.fileWith(b, map[string]string{"control-plane, worker": "m1"})
	o.writeFile(b, "cluster.yaml", good)
	o.must(b, "apply", "--yes")

	series := map[string][]time.Duration{}
	for b.Loop() {
		o.writeFile(b, "cluster.yaml", good+"apiServer: {extraArgs: {event-ttl: often}}\n")
		outageEnds := time.After(outage)
		if o.run(b, "apply", "--yes").code == 0 {
			b.Fatal("apply succeeded with an invalid flag")
		}
		<-outageEnds

		start := time.Now()
		o.must(b, "rollback", "--yes")
		series["exits"] = append(series["exits"], time.Since(start))
		o.on(b, "m1", kubectl+"create deployment new --image=unused.invalid/image")
		o.eventually(b, "the scheduler", kubectl+"get pods -l app=new -o jsonpath={..nodeName}", "m1")
		series["scheduled"] = append(series["scheduled"], time.Since(start))

		testlog.Print(b, o.must(b, "runs", "show"))
		o.on(b, "m1", kubectl+"delete deployment new --cascade=foreground")
	}
	reportMedians(b, series)
}
