package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestFullEtcd fills the etcd database until it rejects writes, and frees it in three ways: with the exact commands in
// docs/troubleshooting.md, with apply, and, when live data fills it, with a larger quota.
func TestFullEtcd(t *testing.T) {
	_, o := newHosts(t, "full", 3)
	quota := func(size string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"),
			o.fileWith(t, map[string]string{"control-plane, worker": "m1 m2 m3"})+
				"addons: {metricsServer: {disabled: true}}\netcd: {events: {hosts: [m1]}, quota: "+size+"}\n")
	}
	const create = kubectl + "create configmap written-$RANDOM"
	quota("128Mi")
	o.must(t, "apply", "--yes")

	o.fillEtcd(t, "etcd", "/filler")
	if r := o.run(t, "status"); r.code == 0 || !strings.Contains(r.stdout, "etcd is full and rejects writes") ||
		!strings.Contains(r.stdout, "$etcdctl alarm disarm") {
		t.Errorf("status exits with %d, and says:\n%s", r.code, r.stdout)
	}
	if r := o.try(t, "m1", create); r.ExitCode == 0 {
		t.Error("a write succeeded although etcd is full")
	}
	o.on(t, "m1", documented(t, "troubleshooting.md", "etcd is full and rejects writes"))
	o.on(t, "m1", create)

	o.fillEtcd(t, "etcd-events", "/filler")
	o.fillEtcd(t, "etcd", "/filler")
	o.freedByApply(t)
	o.on(t, "m1", create)
	o.event(t, "stored")

	o.kube(t, "create configmap deleted")
	o.fillEtcd(t, "etcd", "/live/$((n++))")
	r := o.run(t, "apply", "--yes")
	if testlog.Print(t, r.lastError()); r.code != 1 || !strings.Contains(r.lastError(), "live data alone takes") {
		t.Errorf("with live data, apply exits with %d:\n%s", r.code, r.stdout)
	}
	o.kube(t, "delete configmap deleted") // the error message promises that deletions still work
	testlog.Print(t, o.kube(t, "get --raw /metrics | grep ^apiserver_resource_ | grep configmaps"))
	quota("256Mi")
	start := time.Now()
	o.applyOneAtATime(t, "etcd", 3)
	testlog.Printf(t, "a larger quota took %s", time.Since(start).Round(time.Second))
	o.on(t, "m1", create)
	// The scheduler and the controller manager exited when they could not write, and take a while to restart.
	wait(t, "status to report a healthy cluster", func(context.Context) error {
		if r := o.run(t, "status"); r.code != 0 || strings.Contains(r.stdout, "etcd is full") {
			return fmt.Errorf("status exits with %d, and says:\n%s", r.code, r.stdout)
		}
		return nil
	})
	o.planEmpty(t)
}

// fillEtcd writes to a key, which the shell expands, until the named etcd rejects writes.
func (o operator) fillEtcd(t *testing.T, etcd, key string) {
	t.Helper()
	port := "2379"
	client := "healthcheck-client"
	if etcd == "etcd-events" {
		port = "2382"
		client = "events-healthcheck-client"
	}
	o.on(t, "m1", fmt.Sprintf(`head -c 1400000 /dev/zero | tr '\0' x >/root/filler; cd /etc/kubernetes/pki/etcd
put="crictl exec -i $(crictl ps -q --name '^%s$') etcdctl --endpoints=https://127.0.0.1:%s --command-timeout=1m
  --cacert=$PWD/ca.crt --cert=$PWD/%s.crt --key=$PWD/%[3]s.key put"
until key=%s; $put $key </root/filler 2>&1 | grep -q 'database space exceeded'; do :; done`, etcd, port, client, key))
}

// freedByApply kills a first apply after it has defragmented one member. The next apply must defragment the others,
// with the leader last.
func (o operator) freedByApply(t *testing.T) {
	t.Helper()
	shown := o.must(t, "plan")
	if testlog.Print(t, shown); !strings.Contains(shown, "compacted and defragmented") || !strings.Contains(shown,
		"disarmed") {
		t.Error("the plan does not show the defragmentation and the disarming")
	}

	members := o.podNetwork(t).Etcd.Members
	leader := members[slices.IndexFunc(members, func(m status.MemberStatus) bool { return m.Leader })].Host
	const step = "etcd defragmented"
	ended := o.killedAt(t, func(v event.Event) bool { return v.Kind == event.StepDone && v.Step == step })
	if ended != nil {
		t.Fatalf("apply ended with %d before it defragmented:\n%s", ended.code, ended.stderr)
	}

	start := time.Now()
	order := o.inTurn(t, func(v event.Event) (host string, begins, ends bool) {
		return v.Host, v.Step == step && v.Kind == event.StepStarted, v.Step == step && v.Kind == event.StepDone
	})
	testlog.Printf(t, "the next apply defragmented %q in %s", order, time.Since(start).Round(time.Second))
	if len(order) == 0 || len(order) > 2 || order[len(order)-1] != leader {
		t.Errorf("defragmented %q; the leader is %s", order, leader)
	}
}

// inTurn runs apply and returns the hosts in the order in which turn reports their start. Their work must not overlap.
func (o operator) inTurn(t *testing.T, turn func(event.Event) (host string, begins, ends bool)) (order []string) {
	t.Helper()
	s := o.start(t, "apply", "--yes", "--output", "json")
	defer func() { _ = s.cmd.Process.Kill() }()

	at := ""
	s.until(func(v event.Event) bool {
		switch host, begins, ends := turn(v); {
		case begins && at != "":
			t.Errorf("%s started before %s had finished", host, at)
		case begins:
			order = append(order, host)
			at = host
		case ends && host == at:
			at = ""
		}
		return false
	})

	if code := s.end(); code != 0 {
		t.Fatalf("apply exits with %d:\n%s", code, s.stderr.String())
	}
	return order
}
