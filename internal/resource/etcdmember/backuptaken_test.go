package etcdmember_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestBackupTakenNeedsANewManualBackup(t *testing.T) {
	for name, c := range map[string]struct {
		after          time.Duration
		manual, counts bool
	}{
		"in the same second": {0, true, true},
		"earlier":            {-time.Second, true, false},
		"scheduled":          {0, false, false},
		"from the future":    {time.Hour, true, false},
	} {
		m := hosttest.New("m", nil)
		env := m.Env(nil)
		r := etcdmember.BackupTaken{Since: env.Kernel.Now()}
		info := backup.Info{Format: backup.Format, Name: "test-20261220T130000Z-m", Manual: c.manual,
			Time: r.Since.Add(c.after).Truncate(time.Second)}
		for path, value := range map[string]any{
			backup.SettingsPath: backup.Settings{Directory: "/b"}, "/b/" + info.Name + backup.InfoSuffix: info,
		} {
			content, err := json.Marshal(value)
			if err != nil {
				t.Fatal(err)
			}
			resourcetest.Write(path, string(content))(t, m, env)
		}

		if o, err := r.Observe(t.Context(), env); err != nil || (len(r.Diff(o)) == 0) != c.counts {
			t.Errorf("%s: Observe() = %s, %v; want the backup to count: %t", name, o.State, err, c.counts)
		}
	}
}
