package systemd_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestUnitStopped(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	u := systemd.UnitStopped{Name: "a.service"}
	changes := func() []resource.Change {
		t.Helper()
		o, err := u.Observe(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}
		return u.Diff(o)
	}
	if c := changes(); len(c) > 0 {
		t.Errorf("for a missing unit, the diff is %v", c)
	}

	resourcetest.Write("/etc/systemd/system/a.service", resourcetest.UnitText)(t, m, env)
	if err := (systemd.Unit{Name: u.Name, Active: true, Enabled: true}).Apply(t.Context(), env,
		resource.Observed{}); err != nil {
		t.Fatal(err)
	}

	if c := changes(); len(c) != 2 || !c[0].Disturbs || c[0].New != "inactive" || c[1].New != "disabled" {
		t.Errorf("for a running unit, the diff is %v", c)
	}
	if err := u.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}

	if c := changes(); len(c) > 0 {
		t.Errorf("afterwards the diff is %v", c)
	}
	if s, err := env.Systemd.Unit(t.Context(), u.Name); err != nil || s.Active == "active" || s.File == "enabled" {
		t.Errorf("after Apply, %s is %+v, error %v; want it stopped and disabled", u.Name, s, err)
	}
}
