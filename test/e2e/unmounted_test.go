package e2e

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// mountEtcdDisk gives m3 a separate disk for etcd. A bind mount stands in for it, because local machines cannot open
// loop devices.
func (o operator) mountEtcdDisk(t *testing.T) {
	t.Helper()
	o.on(t, "m3", `mkdir -p /srv/disk/etcd /var/lib/etcd
echo '/srv/disk/etcd /var/lib/etcd none bind,nofail 0 0' >>/etc/fstab; mount /var/lib/etcd`)
}

// unmountedEtcdData boots m3 without that disk, and later unmounts the disk under the running kubelet.
func (o operator) unmountedEtcdData(t *testing.T) {
	_, id := o.member(t, "m3")
	members := o.etcdctl(t, "m1", "etcd", "member list")

	// systemd creates the missing source of a bind mount unless a file blocks the path.
	o.on(t, "m3", "mv /srv/disk /srv/detached && touch /srv/disk")
	o.machines(t, "restart", "m3")
	if r := o.try(t, "m3", "systemctl start kubelet"); r.ExitCode == 0 {
		t.Error("the kubelet starts without the mount")
	}
	for _, args := range [][]string{{"plan"}, {"apply", "--yes"}, {"status"}, {"reset", "m3", "--yes"},
		{"etcd", "recover", "--from", "m3", "--yes", "--cluster", "e2e"}} {
		r := o.run(t, args...)
		said := strings.Join(strings.Fields(r.stdout+r.stderr), " ")
		testlog.Printf(t, "%s:\n%s%s", args[0], r.stdout, r.stderr)
		if r.code == 0 || !strings.Contains(said, "/var/lib/etcd is not mounted") ||
			!strings.Contains(said, `"mount /var/lib/etcd"`) {
			t.Errorf("%s exits with %d; want a failure that names the mount", args[0], r.code)
		}
	}
	if got := o.on(t, "m3", "ls -A /var/lib/etcd; crictl ps -q --name etcd"); got != "" {
		t.Errorf("etcd ran on the root disk: %s", got)
	}
	if got := o.etcdctl(t, "m1", "etcd", "member list"); got != members {
		t.Fatalf("the members changed from\n%s\nto\n%s", members, got)
	}

	o.on(t, "m3", "rm /srv/disk && mv /srv/detached /srv/disk && mount /var/lib/etcd")
	o.must(t, "apply", "--yes")
	if _, got := o.member(t, "m3"); got != id {
		t.Errorf("m3 has the member %s; want %s", got, id)
	}
	o.etcdctl(t, "m3", "etcd", "endpoint health")

	o.on(t, "m3", "systemctl is-active kubelet && umount --lazy /var/lib/etcd")
	o.eventuallyOn(t, "m3", "the kubelet to stop", "systemctl show --property=ActiveState kubelet", "=inactive")
}
