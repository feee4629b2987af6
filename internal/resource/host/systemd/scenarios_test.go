package systemd_test

import (
	"errors"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestScenarios(t *testing.T) { resourcetest.TryScenarios(t, kinds.Decode, scenarios) }

var scenarios = []resourcetest.Scenario{
	{Name: "unit", Resource: systemd.Unit{Name: "a.service", Active: true, Enabled: true},
		Machine: resourcetest.Write("/etc/systemd/system/a.service", resourcetest.UnitText),
		Changes: []string{"active: inactive → active", "enabled: disabled → enabled"}},
	{Name: "unit that failed", Resource: systemd.Unit{Name: "a.service", Active: true},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) {
			m.DeclareUnit("a.service", false, false)
			m.SetUnit("a.service", "failed")
		}), Changes: []string{"active: failed → active"}, Stays: []string{"unit a.service"}},
	{Name: "unit that is activating", Resource: systemd.Unit{Name: "a.service", Active: true, Enabled: true},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) {
			m.DeclareUnit("a.service", false, true)
			m.SetUnit("a.service", "activating")
		}), Changes: []string{"active: activating → active"}, Stays: []string{"unit a.service"}},
	{Name: "unit that should be off", Resource: systemd.Unit{Name: "a.service"},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) { m.DeclareUnit("a.service", true, true) }),
		Changes: []string{"active: active → inactive", "enabled: enabled → disabled"}},
	{Name: "unit that should be masked", Resource: systemd.Unit{Name: "a.service", Masked: true},
		Machine: resourcetest.OnMachine(func(m *hosttest.Machine) { m.DeclareUnit("a.service", true, true) }),
		Changes: []string{"masked: no → yes", "active: active → inactive"}},
	{Name: "unit that is masked", Resource: systemd.Unit{Name: "a.service", Active: true, Enabled: true},
		Changes: []string{"masked: yes → no", "active: inactive → active", "enabled: masked → enabled"},
		Machine: func(t *testing.T, m *hosttest.Machine, env *resource.Env) {
			m.DeclareUnit("a.service", false, false)
			if err := env.Systemd.Mask(t.Context(), "a.service"); err != nil {
				t.Fatal(err)
			}
		}},
	{Name: "unit that is absent and should be off", Resource: systemd.Unit{Name: "a.service"}},
	{Name: "unit whose file changed", Resource: systemd.Unit{Name: "a.service", Active: true, Enabled: true},
		Changes: []string{"daemon-reload (the unit file changed since systemd loaded it)"},
		Machine: resourcetest.All(resourcetest.Write("/etc/systemd/system/a.service", resourcetest.UnitText),
			func(t *testing.T, m *hosttest.Machine, env *resource.Env) {
				if err := errors.Join(env.Systemd.Enable(t.Context(), "a.service"), env.Systemd.Start(t.Context(),
					"a.service")); err != nil {
					t.Fatal(err)
				}
			}, resourcetest.Write("/etc/systemd/system/a.service", resourcetest.UnitText+"Nice=1\n"))},
}
