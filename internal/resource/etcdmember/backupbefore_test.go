package etcdmember_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestWhichBackupWillDo(t *testing.T) {
	for _, c := range []struct {
		name, of      string
		taken, tested time.Duration // minutes ago
		want          resource.State
	}{
		{"from an interrupted run", "v1.36.8", 2, 1, resource.Present},
		{"a large one", "v1.36.8", 30, 0, resource.Present},
		{"the hourly one", "v1.36.8", 30, 29, resource.Absent},
		{"an old one, just tested", "v1.36.8", 600, 1, resource.Absent},
		{"from the previous minor version", "v1.35.12", 2, 1, resource.Absent},
	} {
		m := hosttest.New("m", nil)
		env := m.Env(nil)
		const name = "test-20261220T130000Z-m"
		now := env.Kernel.Now()
		info, err := json.Marshal(backup.Info{Format: backup.Format, Name: name, Kubernetes: c.of,
			Time: now.Add(-c.taken * time.Minute), Test: &backup.Test{Time: now.Add(-c.tested * time.Minute)}})
		if err != nil {
			t.Fatal(err)
		}

		resourcetest.Write("/backups/"+name+backup.InfoSuffix, string(info))(t, m, env)
		o, err := etcdmember.BackupBefore{Of: "v1.36.8", Directory: "/backups"}.Observe(t.Context(), env)
		if err != nil || o.State != c.want {
			t.Errorf("%s: got %s, %v; want %s", c.name, o.State, err, c.want)
		}
	}
}
