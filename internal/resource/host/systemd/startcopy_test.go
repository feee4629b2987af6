package systemd_test

import (
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestDropInWithTheSettingsOfTheStartRestartsNothing(t *testing.T) {
	const unit, dropIn = "containerd.service", "/etc/containerd/conf.d/99-nvidia.toml"
	const copies = resource.Dir + "/started/" + unit
	for _, c := range []struct {
		content, copiedBy string
		restarts          int
	}{
		{"# again\na = 1", "now", 0},
		{"a = 2", "now", 1},
		{"a = 1", "earlier", 1},
	} {
		m := hosttest.New("m1", nil)
		env := m.Env(nil)
		resourcetest.WriteFile(t, env, copies+dropIn, "a=1")
		resourcetest.WriteFile(t, env, copies+"/invocation", c.copiedBy+"\n")
		if err := env.Files.Link("now", "/run/systemd/units/invocation:"+unit); err != nil {
			t.Fatal(err)
		}
		m.SetClock(time.Minute)
		m.DeclareUnit(unit, true, true)
		m.SetClock(2 * time.Minute)
		resourcetest.WriteFile(t, env, dropIn, c.content)

		err := resource.Ensure(t.Context(), env, systemd.Inputs{Unit: unit})
		if err != nil || m.Restarts(unit) != c.restarts {
			t.Errorf("%+v: %d restarts, %v", c, m.Restarts(unit), err)
		}
	}
}
