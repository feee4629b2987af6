package e2e

import (
	"path/filepath"
	"testing"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// TestCorruptMember changes bytes in the database of a running etcd member, as a failing disk does. etcd itself does
// not notice. A backup must find it and avoid that member, and the manual's remedy must repair it.
func TestCorruptMember(t *testing.T) {
	_, o := newHosts(t, "corrupt", 3)
	// Members hash their data at each compaction.
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1 m2 m3", "")+
		"apiServer: {extraArgs: {etcd-compaction-interval: 5s}}\n")
	o.must(t, "apply", "--yes")

	const (
		intact, corrupt = "intact-value", "rotten-value"
		database        = "/var/lib/etcd/member/snap/db"
		readOwnCopy     = "get /registry/configmaps/default/victim --consistency=s"
		takeBackup      = "systemctl start kubewright-backup"
	)
	o.kube(t, "create configmap victim --from-literal=is="+intact)
	o.eventuallyOn(t, "m3", "the value to reach the database", "grep -ao "+intact+" "+database, intact)
	o.on(t, "m3", "p=$(pgrep -x etcd) && kill -STOP $p && for at in $(grep -abo "+intact+" "+database+
		" | cut -d: -f1); do printf "+corrupt+" | dd of="+database+" bs=1 seek=$at conv=notrunc; done; kill -CONT $p")
	mentions(t, o.etcdctl(t, "m3", "etcd", readOwnCopy), corrupt)

	// The backup runs on the corrupt host, which would otherwise prefer its own member.
	o.eventuallyOn(t, "m3", "a backup to find the difference", takeBackup+" && cat "+backup.RecordPath, "inconsistent")
	o.statusUntil(t, "an unhealthy cluster", func(s status.Status) bool { return !s.Healthy })
	mentions(t, o.inconsistencyOn(t, "m3"), ": m3 versus ")
	takenOnM3 := o.listBackups(t)[0].Name

	for _, format := range []string{"text", "json"} {
		r := o.run(t, "backup", "now", "--output", format)
		if r.code != 1 {
			t.Errorf("although members differ, backup now --output %s exits with %d", format, r.code)
		}
		mentions(t, r.stderr, "inconsistent data")
		mentions(t, r.stdout, o.listBackups(t)[0].Name)
	}

	// Stopping the member leaves its data corrupt, although the members that a backup can still compare agree.
	o.eventuallyOn(t, "m1", "a backup to find the difference", takeBackup+" && cat "+backup.RecordPath, "inconsistent")
	o.on(t, "m3", "mv /etc/kubernetes/manifests/etcd.yaml /root/")
	o.eventuallyOn(t, "m3", "etcd to stop", "pgrep -x etcd || echo stopped", "stopped")
	o.on(t, "m1", takeBackup)
	mentions(t, o.inconsistencyOn(t, "m1"), "according to an earlier backup")

	o.on(t, "m3", "mv /var/lib/etcd/member /root/")
	o.must(t, "apply", "--yes")
	mentions(t, o.etcdctl(t, "m3", "etcd", readOwnCopy), intact)

	o.kube(t, "delete configmap victim")
	o.must(t, "backup", "recover", "configmap/victim", "--namespace", "default", "--from", takenOnM3, "--yes")
	mentions(t, o.kube(t, "get configmap victim -o yaml"), intact)

	// While m2 is down, advice to discard the data of m3 again would cost the quorum.
	o.on(t, "m2", "mv /etc/kubernetes/manifests/etcd.yaml /root/")
	o.eventuallyOn(t, "m2", "etcd to stop", "pgrep -x etcd || echo stopped", "stopped")
	for _, host := range []string{"m1", "m3"} {
		o.on(t, host, takeBackup)
		if found := o.inconsistencyOn(t, host); found != "" {
			t.Errorf("after the repair, status reports %q on %s", found, host)
		}
	}

	o.must(t, "apply", "--yes") // restores the manifest of m2
	o.statusUntil(t, "a healthy cluster", func(s status.Status) bool { return s.Healthy })
	o.planEmpty(t)
}

// inconsistencyOn returns the message with which status reports that a host's backups found etcd members to differ, or
// "" if it does not.
func (o operator) inconsistencyOn(t *testing.T, host string) string {
	t.Helper()
	s, _ := o.statusNow(t)
	for _, f := range s.Findings {
		if f.Reason == condition.EtcdInconsistent && f.Host == host {
			return f.Message
		}
	}
	return ""
}
