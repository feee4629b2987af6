package e2e

import (
	"crypto/tls"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestEtcdMoves changes the etcd topology of a running cluster while a client writes to the API through a worker's load
// balancer. It adds a SAN to the certificates; adds and removes a separate etcd for events; moves members from control
// plane nodes to dedicated hosts; loses two of three members permanently and recovers from the third; and moves the
// members back. After each change the plan must be empty, and no acknowledged write may be missing.
func TestEtcdMoves(t *testing.T) {
	f, o := newHosts(t, "moves", 6)
	cluster := func(roles map[string]string, more string) {
		t.Helper()
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileWith(t, roles)+more)
	}
	const events = "etcd: {events: {hosts: [m1, m2, m3]}}\n"
	stacked := map[string]string{"control-plane": "m1 m2 m3", "worker": "m6"}
	apart := map[string]string{"control-plane": "m1 m2", "control-plane, etcd": "m3", "etcd": "m4 m5", "worker": "m6"}
	cluster(stacked, "")
	o.must(t, "apply", "--yes")
	writer := o.writes(t, "m6")
	change := func(what string) {
		t.Helper()
		writer.begin()
		start := time.Now()
		o.must(t, "apply", "--yes")
		took := time.Since(start)
		testlog.Printf(t, "%s: %.0f s; API: %s", what, took.Seconds(), writer.end())
		if _, failed := writer.counts(); failed > 0 {
			t.Errorf("%s: %d requests failed", what, failed)
		}

		o.planEmpty(t)
		if lost := writer.missing(t); len(lost) > 0 {
			t.Errorf("%s: %d of %d acknowledged writes are missing: %s", what, len(lost), writer.acknowledged,
				strings.Join(lost, " "))
		}
	}

	before := o.runningContainerID(t, "m1", "kube-apiserver")
	cluster(stacked, "apiServer: {extraSANs: [api.example.org]}\n")
	change("certificates get another SAN")
	if now := o.runningContainerID(t, "m1", "kube-apiserver"); now != before {
		t.Error("the API server of m1 was restarted for a new SAN")
	}
	conn, err := tls.Dial("tcp", o.tunnel(t, "m1", o.address(t, "m1")+":6443"), &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	if names := conn.ConnectionState().PeerCertificates[0].DNSNames; !slices.Contains(names, "api.example.org") {
		t.Errorf("the API server of m1 shows a certificate for %q", names)
	}
	_ = conn.Close()
	cluster(stacked, events)
	change("events get a separate etcd")
	o.event(t, "apart")
	if o.stored(t, "m1", "etcd", "/registry/events/default/apart") ||
		!o.stored(t, "m1", "etcd-events", "/registry/events/default/apart") {
		t.Error("a new event is in the main etcd, or not in the one for events")
	}
	cluster(stacked, "")
	change("events are back in the main etcd")
	o.event(t, "back")
	if !o.stored(t, "m1", "etcd", "/registry/events/default/back") {
		t.Error("a new event is not in the main etcd")
	}
	if got := o.on(t, "m1",
		"ls -d /var/lib/etcd-events /etc/kubernetes/manifests/etcd-events.yaml 2>/dev/null; true"); got != "" {
		t.Errorf("left of the events etcd: %s", got)
	}

	cluster(apart, "")
	change("members move to dedicated hosts")
	if got := o.members(t, "m3"); !slices.Equal(got, []string{"m3", "m4", "m5"}) {
		t.Errorf("the members are %q", got)
	}
	if got := o.on(t, "m1",
		"ls -d /var/lib/etcd/member /etc/kubernetes/manifests/etcd.yaml 2>/dev/null; true"); got != "" {
		t.Errorf("left on m1: %s", got)
	}

	// Two of three members are lost with their disks.
	writer.begin()
	for _, m := range []string{"m4", "m5"} {
		f.machines(t, "kill", m)
	}
	if said := o.run(t, "status"); said.code == 0 || !strings.Contains(said.stdout, "etcd recover --from HOST") ||
		!strings.Contains(said.stdout, "quorum unknown: 0 of 3 members are healthy") {
		t.Errorf("without a quorum, status exits with %d and says:\n%s", said.code, said.stdout)
	}
	o.must(t, "etcd", "recover", "--from", "m3", "--yes", "--cluster", "e2e")
	o.prints(t, " from m3", "history", "--kind", "recovery")
	for _, m := range []string{"m4", "m5"} {
		f.machines(t, "start", m)
		f.machines(t, "reset", m)
	}
	o.trustKeys(t)
	o.must(t, "apply", "--yes")
	o.planEmpty(t)
	testlog.Printf(t, "two of three members are lost, and the cluster is recovered from the third: API: %s",
		writer.end())
	if lost := writer.missing(t); len(lost) > 0 {
		t.Errorf("after the recovery, %d of %d acknowledged writes are missing: %s", len(lost), writer.acknowledged,
			strings.Join(lost, " "))
	}

	cluster(stacked, "")
	change("members move back to control planes")
	if got := o.members(t, "m1"); !slices.Equal(got, []string{"m1", "m2", "m3"}) {
		t.Errorf("the members are %q", got)
	}
	if got := o.must(t, "status"); !strings.Contains(got, " is healthy.") {
		t.Errorf("status says:\n%s", got)
	}
}

// runningContainerID returns the ID of a static Pod's running container.
func (o operator) runningContainerID(t *testing.T, machine, pod string) string {
	t.Helper()
	return o.on(t, machine, "crictl ps -q --no-trunc --name '^"+pod+"$'")
}

// etcdctl runs etcdctl in the named etcd container on a machine and returns its output.
func (o operator) etcdctl(t *testing.T, machine, etcd, args string) string {
	t.Helper()
	port := "2379"
	client := "healthcheck-client"
	if etcd == "etcd-events" {
		port = "2382"
		client = "events-healthcheck-client"
	}
	const dir = "/etc/kubernetes/pki/etcd/"
	return o.on(t, machine,
		fmt.Sprintf(
			"crictl exec $(crictl ps -q --name '^%s$') etcdctl --endpoints=https://127.0.0.1:%s --cacert=%sca.crt "+
				"--cert=%[3]s%[4]s.crt --key=%[3]s%[4]s.key %[5]s", etcd, port, dir, client, args))
}

// event creates an Event with the given name.
func (o operator) event(t *testing.T, name string) {
	t.Helper()
	o.on(t, "m1", "cat <<'END' | "+kubectl+"create -f -\n{apiVersion: v1, kind: Event, metadata: {name: "+name+
		", namespace: default}, involvedObject: {kind: Namespace, name: default, namespace: default}, reason: Tried, "+
		"type: Normal}\nEND")
}

// stored reports whether an etcd contains a key.
func (o operator) stored(t *testing.T, machine, etcd, name string) bool {
	t.Helper()
	return strings.Contains(o.etcdctl(t, machine, etcd, "get --keys-only "+name), name)
}

// members returns the sorted member names of the main etcd, as seen by the member on a machine.
func (o operator) members(t *testing.T, machine string) []string {
	t.Helper()
	var names []string
	for line := range strings.Lines(o.etcdctl(t, machine, "etcd", "member list")) {
		if fields := strings.Split(line, ", "); len(fields) > 2 {
			names = append(names, fields[2])
		}
	}
	slices.Sort(names)
	return names
}
