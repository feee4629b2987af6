package gather

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestMountsFollowLinksOfKnownDirectories(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	for name, content := range map[string]string{
		"/etc/fstab":                   "/dev/sdb /ssd ext4 nofail\nserver:/ /nfs nfs nofail\n",
		owned.ListFile:                 `[{"id": {"kind": "directory", "name": "/backups"}}]`,
		"/var/lib/etcd/member/snap/db": "",
	} {
		if err := env.Files.Write(name, resource.Attributes{Mode: 0o644}, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}

	for name, target := range map[string]string{"/var/lib/etcd/member/wal": "/ssd/wal", "/backups": "/nfs/backups"} {
		if err := env.Files.Link(target, name); err != nil {
			t.Fatal(err)
		}
	}

	f, _ := Facts(t.Context(), env) // some other facts are unavailable on a fake machine
	for dir, want := range map[string]bool{"/var/lib/etcd": true, "/backups": true, "/var/lib/kubelet": false} {
		if got := f.Mounts.Unmounted(dir); got != want {
			t.Errorf("%s is unmounted: %t; want %t", dir, got, want)
		}
	}
}
