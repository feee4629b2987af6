package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// guarded holds a PodDisruptionBudget that allows one of the Service's Pods to be unavailable, and a StatefulSet.
const guarded = `apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: served, namespace: default}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: served}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: stateful, namespace: default}
spec:
  serviceName: stateful
  replicas: 2
  selector: {matchLabels: {app: stateful}}
  template:
    metadata: {labels: {app: stateful}}
    spec:
      containers:
      - {name: web, image: "` + testImage + `", imagePullPolicy: Never, args: [serve, "8080"]}
`

// load is the workload of a cluster of 3 + 2 machines during an upgrade: a client that writes and reads twice a second
// through a worker's load balancer, a client that queries a Service five times a second, and the objects in guarded.
type load struct {
	o       operator
	api     *writer
	service *client
	since   time.Time
}

func (o operator) loaded(t testing.TB) *load {
	t.Helper()
	o.deployService(t, "m1")
	o.on(t, "m1", "cat <<'EOF' | "+kubectl+"apply -f -\n"+guarded+"EOF")
	o.kube(t, "rollout status statefulset/stateful --timeout=5m")
	o.keepEtcdLogs(t, "m1")
	return &load{o, o.writes(t, "m4"), o.queriesService(t, "m4"), time.Now()}
}

// failed logs the clients' results since the last call, and returns the number of failed requests.
func (l *load) failed(t testing.TB, what string) int {
	t.Helper()
	testlog.Printf(t, "%s: %.0f s; API: %s; Service: %s", what, time.Since(l.since).Seconds(), l.api.end(),
		l.service.end())
	apiDone, api := l.api.counts()
	serviceDone, service := l.service.counts()
	if apiDone == 0 || serviceDone == 0 {
		t.Errorf("%s: a client completed no request, so its lack of failures proves nothing", what)
	}
	l.api.begin()
	l.service.begin()
	l.since = time.Now()
	return api + service
}

// unnoticed checks that no request failed.
func (l *load) unnoticed(t testing.TB, what string) {
	t.Helper()
	if n := l.failed(t, what); n > 0 {
		t.Errorf("%s: %d requests failed", what, n)
		l.o.logHealthChecks(t, "m4")
		l.o.logElections(t, "m1")
	}
}

// keptEtcdLogs is the directory on a machine in which keepEtcdLogs collects logs.
const keptEtcdLogs = "/var/log/kept-etcd"

// keepEtcdLogs hard-links the logs of a machine's etcd member until the machine stops, because the kubelet deletes the
// logs of a replaced Pod.
func (o operator) keepEtcdLogs(t testing.TB, machine string) {
	t.Helper()
	o.on(t, machine, "mkdir "+keptEtcdLogs+" && systemd-run -q sh -c "+
		"'while true; do cp -rLlf /var/log/pods/kube-system_etcd-* "+keptEtcdLogs+"; sleep 5; done'")
}

// logElections logs the leader changes in the kept logs of a machine's etcd member. etcd drops the writes that it
// receives during a leadership transfer.
func (o operator) logElections(t testing.TB, machine string) {
	t.Helper()
	testlog.Print(t, o.try(t, machine, "grep -rhE 'transfer leadership|MsgTimeoutNow|(lost|elected|changed) leader' "+
		keptEtcdLogs+" | sort | tail -n 40").Stdout)
}

// logHealthChecks logs when and why a machine's load balancer marked API servers as down, and the load average. This
// tells a fault in a rollout from a computer that was too busy to answer health checks.
func (o operator) logHealthChecks(t testing.TB, machine string) {
	t.Helper()
	testlog.Print(t, o.try(t, machine, "cat /proc/loadavg; journalctl -q -o short-precise -u kubewright-endpoint | "+
		"grep -E ' is (UP|DOWN)' | tail -n 40").Stdout)
}

// end stops the clients, and checks that no acknowledged write is missing and that the StatefulSet is ready.
func (l *load) end(t testing.TB) {
	t.Helper()
	l.api.stop()
	l.service.stop()
	lost := l.api.missing(t)
	testlog.Printf(t, "%d of %d acknowledged writes are missing", len(lost), l.api.acknowledged)
	if len(lost) > 0 {
		t.Errorf("missing writes: %s", strings.Join(lost, " "))
	}
	l.o.kube(t, "rollout status statefulset/stateful --timeout=5m")
}

// timeline logs the start of each round of a run, and the end of steps that fail or are slow.
func timeline(t testing.TB, v event.Event) {
	t.Helper()
	switch at := v.Time.Local().Format(clock); {
	case v.Kind == event.RoundStarted:
		testlog.Printf(t, "%s a round of %d steps starts", at, v.Total)
	case v.Error != "", v.Kind == event.StepDone && v.Elapsed > 3*time.Second:
		testlog.Printf(t, "%s %5.1fs %s %s %s", at, v.Elapsed.Seconds(), v.Host, v.Step, v.Error)
	}
}

// clock is the time format for failed requests and steps, which allows comparing them with the hosts' logs.
const clock = "15:04:05.0"

// staged runs apply and logs its timeline.
func (o operator) staged(t testing.TB) {
	t.Helper()
	s := o.start(t, "apply", "--yes", "--output", "json")
	s.until(func(v event.Event) bool { timeline(t, v); return false })
	if code := s.end(); code != 0 {
		t.Fatalf("apply exits with %d:\n%s", code, &s.stderr)
	}
}

// upgradedTo waits until five nodes are ready, uncordoned and running the given kubelet version.
func (o operator) upgradedTo(t testing.TB, version string) {
	t.Helper()
	o.eventually(t, "all nodes to run "+version,
		kubectl+"get nodes --no-headers | awk '$2 == \"Ready\" {print $5}' | sort | uniq -c", "5 "+version)
}
