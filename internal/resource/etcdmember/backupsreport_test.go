package etcdmember_test

import (
	"maps"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func lookAtBackups(t *testing.T, env *resource.Env) etcdmember.BackupsFound {
	t.Helper()
	found, err := etcdmember.BackupsReport{Directory: "/b"}.Look(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestDamagedRecordIsReportedWithTheBackups(t *testing.T) {
	const name = "test-20261220T130000Z-m"
	for _, content := range []string{"", "{", `{"taken": 1}`} {
		env := hosttest.New("m", nil).Env(nil)
		resourcetest.WriteFile(t, env, "/b/"+name+backup.InfoSuffix, `{"format": 1, "name": "`+name+`"}`)
		resourcetest.WriteFile(t, env, backup.RecordPath, content)
		if found := lookAtBackups(t, env); found.RecordProblem == "" || len(found.Backups) != 1 {
			t.Errorf("with the record %q, got %+v; want a problem and one backup", content, found)
		}
	}
}

func TestNewSettingsDoNotRestartTheCount(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	resourcetest.WriteFile(t, env, backup.SettingsPath, "{}")
	resourcetest.WriteFile(t, env, backup.TimerPath, "[Timer]")

	const later = 30 * 24 * time.Hour
	m.SetClock(later)
	resourcetest.WriteFile(t, env, backup.SettingsPath, `{"host": "m"}`)
	if age := env.Kernel.Now().Sub(lookAtBackups(t, env).Since); age < later || age > later+time.Hour {
		t.Errorf("backups count as enabled for %s, want %s", age, later)
	}
}

func TestOnlyConfiguredStoresAreReported(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	resourcetest.WriteFile(t, env, backup.SettingsPath, `{"stores": [{"name": "kept"}, {"name": "new"}]}`)
	resourcetest.WriteFile(t, env, backup.RecordPath,
		`{"stores": {"kept": {"failed": "refused"}, "removed": {"failed": "refused"}}}`)
	want := map[string]backup.Run{"kept": {Failed: "refused"}, "new": {}}
	if got := lookAtBackups(t, env).Stores; !maps.Equal(got, want) {
		t.Errorf("got the stores %+v, want %+v", got, want)
	}
}
