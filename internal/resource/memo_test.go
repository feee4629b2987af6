package resource_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestSharedUnitStates(t *testing.T) {
	m := hosttest.New("m1", &hosttest.Contents{})
	m.DeclareUnit("a.service", true, true)
	m.DeclareUnit("b.service", false, true)
	planning := m.Env(nil)
	applying := m.Env(nil)
	planning.ShareReads()
	check := func(env *resource.Env, name, want string) {
		t.Helper()
		if u, err := env.Systemd.Unit(t.Context(), name); err != nil || u.Active != want {
			t.Errorf("%s is %q (%v), want %q", name, u.Active, err, want)
		}
	}

	check(planning, "a.service", "active")
	check(planning, "b.service", "inactive")
	m.SetUnit("a.service", "failed")
	check(planning, "a.service", "active")
	check(applying, "a.service", "failed")
}

// A container that starts during a plan must not be reported as having no process.
func TestContainerProcessNewerThanSharedList(t *testing.T) {
	env := hosttest.New("m1", &hosttest.Contents{}).Env(nil)
	env.ShareReads()
	start := func(p resource.Process, cgroup string) {
		t.Helper()
		if err := env.Files.Write(p.Path("cgroup"), resource.Attributes{Mode: 0o444},
			strings.NewReader("0::/kubepods.slice/"+cgroup+".scope\n")); err != nil {
			t.Fatal(err)
		}
	}

	check := func(container, want string) {
		t.Helper()
		if got := fmt.Sprint(resource.ContainerProcess(env, container)); got != want {
			t.Errorf("ContainerProcess(%s) = %s, want %s", container, got, want)
		}
	}

	start(8, "crio-conmon-aaa")
	start(9, "crio-aaa")
	start(10, "crio-aaa")
	check("aaa", "9 true")
	check("bbb", "0 false")
	start(11, "crio-bbb")
	check("bbb", "11 true")
}
