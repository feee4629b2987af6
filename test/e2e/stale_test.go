package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/engine/event"
)

// staleEtcdMember rolls a member back to an older copy of its data, and then gives its replacement the data of the
// removed member. Each time, apply keeps the data and replaces the member; the second time it is killed twice.
func (o operator) staleEtcdMember(t *testing.T) {
	// A new leader would let the member catch up, so the leader stays untouched.
	host := "m3"
	if o.leader(t, "m1", "m2", "m3") == host {
		host = "m2"
	}
	o.on(t, host, "p=$(pgrep -x etcd) && kill -STOP $p && cp -a /var/lib/etcd/member /root/old; kill -CONT $p")
	o.etcdctl(t, host, "etcd", "put after-the-copy yes")

	replace := func(evidence string, kept int, killAt ...string) {
		t.Helper()
		cluster, before := o.member(t, host)
		o.on(t, host, "p=$(pgrep -x etcd) && kill -STOP $p && rm -r /var/lib/etcd/member && "+
			"cp -a /root/old /var/lib/etcd/member && kill -KILL $p")
		wait(t, "status to name the stale data", func(context.Context) error {
			if r := o.run(t, "status"); r.code == 0 || !strings.Contains(r.stdout, "the etcd data is stale") {
				return errors.New(r.stdout + r.stderr)
			}
			return nil
		})

		if said := o.run(t, "doctor").stdout; !strings.Contains(said, "an etcd member has stale data") {
			t.Errorf("doctor says:\n%s", said)
		}
		said := strings.Join(strings.Fields(o.must(t, "plan")), " ")
		if !strings.Contains(said, evidence) || !strings.Contains(said, "/var/lib/etcd/member will be set aside") {
			t.Errorf("the plan does not announce the replacement: %s", said)
		}

		for _, resource := range killAt {
			if ended := o.killedAt(t, func(v event.Event) bool {
				return v.Kind == event.ResourceStarted && strings.HasPrefix(v.Resource, resource)
			}); ended != nil {
				t.Fatalf("apply ended before %s: %s", resource, ended.stderr)
			}
		}

		o.must(t, "apply", "--yes")
		o.planEmpty(t)
		if is, now := o.member(t, host); is != cluster || now == before {
			t.Errorf("the member is %s of cluster %s; it was %s of %s", now, is, before, cluster)
		}
		if !o.stored(t, host, "etcd", "after-the-copy") || len(o.members(t, host)) != 3 {
			t.Errorf("the new member lacks a write, or the members are %v", o.members(t, host))
		}
		if aside := strings.Fields(o.on(t, host, "ls -d /var/lib/etcd/member.aside-*/wal")); len(aside) != kept {
			t.Errorf("logs set aside: %v; want %d", aside, kept)
		}
	}
	replace("its log lacks entries", 1)
	replace("which was removed from the cluster", 2, "etcd-member "+host, "etcd-stale-data")
}

// TestEtcdRollback checks the log decoder and the wording of the panic against the bundle's etcd.
func TestEtcdRollback(t *testing.T) {
	e := newLocalEtcd(t)
	config := e.as(t, "client")
	start := func(members ...int) {
		for _, i := range members {
			e.start(t, i)
		}
		wait(t, "etcd to be healthy", func(ctx context.Context) error {
			if why := etcd.Unhealthy(ctx, config, e.urls[members[0]]); why != "" {
				return errors.New(why)
			}
			return nil
		})
	}
	start(0, 1) // one of these stays the leader
	start(2)
	server := etcd.QueryServer(t.Context(), config, e.urls[2], "/registry")
	data := filepath.Join(e.dir, "data2")
	old := filepath.Join(e.dir, "old")
	e.kill(2)
	must(t, "cp", "-a", data, old)
	start(2) // the member publishes its attributes, which adds a log entry
	e.kill(2)
	must(t, "sh", "-c", fmt.Sprintf("rm -r %s && mv %s %[1]s", data, old))
	e.start(t, 2)

	var atPanic uint64
	wait(t, "etcd to panic", func(context.Context) error {
		output, err := os.ReadFile(filepath.Join(e.dir, "log2"))
		var found bool
		atPanic, found = etcd.RollbackPanic(strings.Split(string(output), "\n"))
		if !found {
			return errors.Join(err, errors.New(string(output)))
		}
		return nil
	})
	const name = "0000000000000000-0000000000000000.wal"
	segment, err := os.ReadFile(filepath.Join(data, "member/wal", name))
	if err != nil {
		t.Fatal(err)
	}
	want := etcd.Owner{Member: server.ID, Cluster: server.Cluster}
	if got, err := etcd.ReadOwner(strings.NewReader(string(segment))); got != want || err != nil {
		t.Errorf("the log belongs to %v, %v; want %v", got, err, want)
	}
	if got, err := etcd.ReadLastIndex(name, strings.NewReader(string(segment))); got != atPanic || err != nil {
		t.Errorf("the log ends at %d, %v; etcd reported %d", got, err, atPanic)
	}
}
