package mount

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

const (
	rootMounted = "20 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
	etcdMounted = "30 20 8:17 / /var/lib/etcd rw - ext4 /dev/sdb1 rw\n"
	dataMounted = "31 20 8:17 / /data rw - ext4 /dev/sdb1 rw\n"
	dataEntry   = "/dev/sdb1 /data ext4 nofail 0 2\n"
	bindEntry   = "/data/etcd /var/lib/etcd none bind 0 0\n"
	etcdUnit    = "/etc/systemd/system/var-lib-etcd.mount"
)

// machine returns a host with some files. Content that begins with "-> " makes a symbolic link.
func machine(t *testing.T, fstab, table string, more map[string]string) *resource.Env {
	t.Helper()
	env := hosttest.New("m", nil).Env(nil)
	put := func(name, content string) {
		err := env.Files.Write(name, resource.Attributes{Mode: 0o644}, strings.NewReader(content))
		if target, isLink := strings.CutPrefix(content, "-> "); isLink && err == nil {
			err = env.Files.Link(target, name)
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	put("/etc/fstab", "UUID=1 / ext4 defaults 0 1\n/swap none swap sw 0 0\n\n"+fstab)
	put(mountTable, rootMounted+table)
	for name, content := range more {
		put(name, content)
	}
	return env
}

func TestRequired(t *testing.T) {
	for _, c := range []struct {
		name, fstab, table string
		files              map[string]string
		command            string // command in the remedy; empty if no mount is missing
	}{
		{name: "root disk"},
		{name: "mounted", fstab: "/dev/sdb1 /var/lib/etcd ext4 defaults 0 2\n", table: etcdMounted},
		{name: "nofail", fstab: "/dev/sdb1\t/var/lib/etcd/ ext4 nofail 0 2\n", command: "mount /var/lib/etcd"},
		{name: "noauto", fstab: "/dev/sdb1 /var/lib/etcd ext4 noauto\n", command: "mount /var/lib/etcd"},
		{name: "parent", fstab: "/dev/sdb1 /var/lib ext4\n", command: "mount /var/lib"},
		{name: "log", fstab: "/dev/sdb1 /var/lib/etcd/member/wal xfs\n", command: "mount /var/lib/etcd/member/wal"},
		{name: "comment", fstab: "  #/dev/sdb1 /var/lib/etcd ext4 defaults\n"},
		{name: "similar names", fstab: "/dev/sdb1 /var/lib/etcd-events ext4\n/dev/sdc1 /var/lib/etc ext4\n"},
		{name: "link", fstab: dataEntry, files: map[string]string{"/var/lib/etcd": "-> /data/etcd"},
			command: "mount /data"},
		{name: "relative link", fstab: dataEntry, files: map[string]string{"/var/lib/etcd": "-> ../../data/etcd"},
			command: "mount /data"},
		{name: "link loop", fstab: dataEntry, files: map[string]string{"/var/lib/etcd": "-> etcd"}},
		{name: "link as mount point", fstab: "/dev/sdb1 /var/lib/etcd ext4\n", table: dataMounted,
			files: map[string]string{"/var/lib/etcd": "-> /data"}},
		{name: "blank", fstab: `/dev/sdb1 /my\040disk ext4`, files: map[string]string{"/var/lib/etcd": "-> /my disk"},
			command: "mount '/my disk'"},
		{name: "blank, mounted", fstab: `/dev/sdb1 /my\040disk ext4`,
			table: `31 20 8:17 / /my\040disk rw - ext4 /dev/sdb1 rw`,
			files: map[string]string{"/var/lib/etcd": "-> /my disk"}},
		{name: "bind", fstab: dataEntry + bindEntry, table: dataMounted + etcdMounted},
		{name: "bind onto itself", fstab: "/var/lib/etcd /var/lib/etcd none bind,noexec\n", table: etcdMounted},
		{name: "bind without its disk", fstab: dataEntry + bindEntry, command: "mount /data"},
		{name: "bind mount made before its disk was mounted", fstab: dataEntry + bindEntry,
			table:   "30 20 8:1 /data/etcd /var/lib/etcd rw - ext4 /dev/sda1 rw\n" + dataMounted,
			command: "mount /var/lib/etcd"},
		{name: "idle automount", fstab: "/dev/sdb1 /var/lib/etcd ext4 x-systemd.automount\n",
			table: "30 20 0:40 / /var/lib/etcd rw - autofs systemd-1 rw\n"},
		{name: "stopped automount", fstab: "/dev/sdb1 /var/lib/etcd ext4 x-systemd.automount\n",
			command: "mount /var/lib/etcd"},
		{name: "unit", files: map[string]string{etcdUnit: "[Mount]"}, command: "systemctl start var-lib-etcd.mount"},
		{name: "unit, mounted", files: map[string]string{etcdUnit: "[Mount]"}, table: etcdMounted},
		{name: "masked unit", files: map[string]string{etcdUnit: "-> /dev/null"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			o, err := Required{Dir: "/var/lib/etcd"}.Observe(t.Context(), machine(t, c.fstab, c.table, c.files))
			if err != nil {
				t.Fatal(err)
			}
			if (o.Blocked == "") != (c.command == "") ||
				(c.command != "" && !strings.Contains(o.Blocked, `"`+c.command+`"`)) {
				t.Errorf("blocked by %q; want the command %q", o.Blocked, c.command)
			}
		})
	}
}

// deadServer fails the test at any access below /nfs.
type deadServer struct {
	resource.Files
	t *testing.T
}

func (d deadServer) Stat(name string) (resource.Info, error) {
	if strings.HasPrefix(name, "/nfs") {
		d.t.Errorf("stat of %s would hang", name)
	}
	return d.Files.Stat(name)
}

func TestReadDoesNotTouchNetworkFileSystems(t *testing.T) {
	for table, unit := range map[string]string{
		"30 20 0:40 / /nfs rw - nfs4 server:/ rw\n":    "nfs.mount",
		"30 20 0:40 / /nfs rw - autofs systemd-1 rw\n": "nfs.automount",
	} {
		env := machine(t, "server:/ /nfs nfs hard\n", table, map[string]string{"/backups": "-> /nfs/backups"})
		env.Files = deadServer{env.Files, t}
		all, err := Read(env, "/backups")
		if err != nil {
			t.Fatal(err)
		}
		if got := all.For("/backups"); len(got) != 1 || got[0].Unit != unit || !got[0].Mounted ||
			!slices.Equal(all.Links["/backups"], []string{"/nfs/backups"}) {
			t.Errorf("got %+v; want %s to hold /backups", all, unit)
		}
	}
}
