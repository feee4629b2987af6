package systemd_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestUnitRestarts(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	file := resource.ID{Kind: "file", Name: "/etc/a.toml"}
	u := systemd.Unit{Name: "a.service", Active: true, Enabled: true, RestartOn: []resource.ID{file}}
	resourcetest.Write("/etc/systemd/system/a.service", resourcetest.UnitText)(t, m, env)
	for i, c := range []struct {
		do               func() error
		starts, restarts int
	}{
		{func() error { return u.Apply(t.Context(), env, resource.Observed{}) }, 1, 0},
		{func() error { return u.Apply(t.Context(), env, resource.Observed{}) }, 1, 0},
		{func() error { return u.Fire(t.Context(), env, u.RestartOn) }, 1, 1},
		{func() error {
			resourcetest.Write("/etc/systemd/system/a.service", resourcetest.UnitText+"Nice=1\n")(t, m, env)
			return u.Fire(t.Context(), env, u.RestartOn)
		}, 1, 2},
		{func() error { m.SetUnit(u.Name, "failed"); return u.Fire(t.Context(), env, u.RestartOn) }, 2, 2},
	} {
		if err := c.do(); err != nil {
			t.Fatal(err)
		}
		if s, r := m.Starts(u.Name), m.Restarts(u.Name); s != c.starts || r != c.restarts {
			t.Errorf("after %d: started %d times, restarted %d times; want %d, %d", i, s, r, c.starts, c.restarts)
		}
		if o, err := u.Observe(t.Context(), env); err != nil || len(u.Diff(o)) > 0 {
			t.Errorf("after %d: observed %v, diff %v, %v", i, o, u.Diff(o), err)
		}
	}
}

func TestUnitReloads(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	config := resource.ID{Kind: "file", Name: "/etc/a.toml"}
	file := resource.ID{Kind: "file", Name: "/etc/systemd/system/a.service"}
	u := systemd.Unit{Name: "a.service", Active: true, Enabled: true, RestartOn: []resource.ID{file},
		ReloadOn: []resource.ID{config}}
	if by := u.TriggeredBy(); !slices.Equal(by, []resource.ID{file, config}) {
		t.Errorf("TriggeredBy returned %v", by)
	}
	resourcetest.Write("/etc/systemd/system/a.service", resourcetest.UnitText)(t, m, env)

	for i, c := range []struct {
		before                    func()
		by                        []resource.ID
		starts, restarts, reloads int
	}{
		{nil, []resource.ID{config, file}, 1, 0, 0},
		{nil, []resource.ID{config}, 1, 0, 1},
		{nil, []resource.ID{config, file}, 1, 1, 1},
		{func() { m.SetUnit(u.Name, "failed") }, []resource.ID{config}, 2, 1, 1},
		// The fake counts a restart of a unit that was not active yet as a start.
		{func() { m.SetUnit(u.Name, "activating") }, []resource.ID{config}, 3, 1, 1},
	} {
		if c.before != nil {
			c.before()
		}
		if err := u.Fire(t.Context(), env, c.by); err != nil {
			t.Fatal(err)
		}
		if s, r, l := m.Starts(u.Name), m.Restarts(u.Name), m.Reloads(u.Name); s != c.starts || r != c.restarts ||
			l != c.reloads {
			t.Errorf("after %d: started %d times, restarted %d times, reloaded %d times; want %d, %d, %d", i, s, r, l,
				c.starts, c.restarts, c.reloads)
		}
	}

	running := resource.Observed{State: resource.Present, Values: map[string]string{"active": "active"},
		Pending: []resource.ID{config}}
	if c := u.Trigger(running, []resource.ID{config}); c.What != "reload" || c.Disturbs ||
		c.Why != "because /etc/a.toml changed and the unit has not been reloaded since" {
		t.Errorf("Trigger(%v) = %+v; want a harmless reload because of the earlier change", config, c)
	}
	if c := u.Trigger(running, []resource.ID{config, file}); c.What != "restart" || !c.Disturbs {
		t.Errorf("Trigger(%v, %v) = %+v; want a disruptive restart", config, file, c)
	}
}

func TestUnitTrigger(t *testing.T) {
	a := resource.ID{Kind: "file", Name: "/a"}
	b := resource.ID{Kind: "file", Name: "/b"}
	u := systemd.Unit{Name: "a.service", Active: true, RestartOn: []resource.ID{a, b}}
	active := map[string]string{"active": "active"}
	for _, c := range []struct {
		o        resource.Observed
		by       []resource.ID
		why      string
		disrupts bool
	}{
		{resource.Observed{State: resource.Present, Values: active}, []resource.ID{a}, "because /a changes", true},
		{resource.Observed{State: resource.Present, Values: active}, []resource.ID{a, b}, "because /a, /b change",
			true},
		{resource.Observed{State: resource.Present, Values: active, Pending: []resource.ID{b}}, []resource.ID{b},
			"because /b changed and the unit has not been restarted since", true},
		{resource.Observed{State: resource.Present, Values: active, Pending: []resource.ID{b}}, []resource.ID{a, b},
			"because /a changes, and because /b changed and the unit has not been restarted since", true},
		{resource.Observed{State: resource.Present, Values: map[string]string{"active": "failed"}}, []resource.ID{a},
			"because /a changes", false},
		{resource.Observed{State: resource.Absent}, []resource.ID{a}, "because /a changes", false},
		// not observed, so assumed to be running
		{resource.Observed{}, []resource.ID{a}, "because /a changes", true},
	} {
		got := u.Trigger(c.o, c.by)
		if got.What != "restart" || got.Why != c.why || got.Disturbs != c.disrupts {
			t.Errorf("Trigger(%v, %v) = %+v; want a restart %s, disruptive: %t", c.o, c.by, got, c.why, c.disrupts)
		}
	}

	u.Active = false
	if by := u.TriggeredBy(); len(by) > 0 {
		t.Errorf("a unit that should not run is triggered by %v", by)
	}
}

func TestUnitDisturbs(t *testing.T) {
	u := systemd.Unit{Name: "a.service"}
	for active, want := range map[string]bool{"active": true, "activating": true, "deactivating": false} {
		d := u.Diff(resource.Observed{State: resource.Present, Values: map[string]string{"active": active,
			"enabled": "disabled"}})
		if len(d) != 1 || d[0].Disturbs != want {
			t.Errorf("stopping a unit that is %s: %+v", active, d)
		}
	}
}

func TestUnitThatCannotBeEnabled(t *testing.T) {
	for _, enabled := range []bool{true, false} {
		u := systemd.Unit{Name: "a.service", Enabled: enabled}
		if d := u.Diff(resource.Observed{State: resource.Present, Values: map[string]string{"active": "inactive",
			"enabled": "static"}}); len(d) > 0 {
			t.Errorf("enabled %v: %v", enabled, d)
		}
	}
}

func TestUnitThatIsNotThere(t *testing.T) {
	u := systemd.Unit{Name: "a.service", Active: true}
	err := u.Apply(t.Context(), hosttest.New("m", nil).Env(nil), resource.Observed{})
	if err == nil || !strings.Contains(err.Error(), "systemd unit a.service not found") {
		t.Errorf("Apply() = %v; want an error that a.service is not found", err)
	}
}

func TestUnitActive(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	p := systemd.UnitActive{Name: "a.service"}
	if why, err := p.Check(t.Context(), env); err == nil {
		t.Errorf("for a missing unit: got %q and no error", why)
	}
	m.DeclareUnit("a.service", true, true)

	for _, c := range []struct {
		active string
		log    []string
		why    string
	}{
		{"active", nil, ""}, {"inactive", nil, "a.service is inactive"}, {"failed", []string{"first", "no such device"},
			"a.service is failed: first | no such device"},
		{"activating", []string{"E1220 10:19:45.000000  1234 run.go:72] \"command failed\" err=\"no such policy\"",
			"a.service: Main process exited"}, "a.service is activating: no such policy"},
	} {
		m.SetUnit("a.service", c.active, c.log...)
		if why, err := p.Check(t.Context(), env); err != nil || why.Message != c.why {
			t.Errorf("Check() of a unit that is %s = %q, %v; want %q", c.active, why, err, c.why)
		}
	}
}

// A crash-looping unit is briefly active after each restart.
func TestUnitThatCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := hosttest.New("m", nil)
		env := m.Env(nil)
		m.DeclareUnit("a.service", true, true)
		check := func(when, want string) {
			t.Helper()
			if why, err := (systemd.UnitActive{Name: "a.service"}).Check(t.Context(), env); err != nil ||
				why.Message != want {
				t.Errorf("%s: %q, %v; want %q", when, why, err, want)
			}
		}

		check("when it was started", "")
		m.SetUnit("a.service", "activating", "Error: unknown flag: --no-such-flag")
		m.SetCrashes("a.service", 2, 1)
		check("between two attempts",
			"a.service is activating and exited with code 1 on attempt 3: unknown flag: --no-such-flag")
		why, _ := systemd.UnitActive{Name: "a.service"}.Check(t.Context(), env)
		if want := (condition.Crash{Attempt: 3, Code: 1, Error: "unknown flag: --no-such-flag"}); why.Crash != want {
			t.Errorf("the crash is %+v; want %+v", why.Crash, want)
		}

		m.SetUnit("a.service", "active")
		m.SetCrashes("a.service", 3, 0)
		check("when it was restarted",
			"a.service is crash-looping (restart count 3) and has just been restarted: unknown flag: --no-such-flag")
		time.Sleep(11 * time.Second)
		check("when it has run for longer than the pause", "")
	})
}

func TestUnitWhyNot(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	m.DeclareUnit("kubelet.service", true, true)
	m.SetUnit("kubelet.service", "activating", "Started kubelet.", "Error: invalid configuration: no CPUs are reserved")
	u := systemd.Unit{Name: "kubelet.service", Active: true}
	if why := u.WhyNot(t.Context(), env); !strings.Contains(why, "no CPUs are reserved") ||
		strings.Contains(why, "Started") {
		t.Errorf("for a unit that exited: got %q", why)
	}

	m.SetUnit("kubelet.service", "active", "Error: an older one")
	if why := u.WhyNot(t.Context(), env); why != "" {
		t.Errorf("for a running unit: got %q", why)
	}
}

func TestReboot(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	m.DeclareModule("mod", resource.ModuleAvailable)
	m.DeclareSysctl("a.b", "0", "mod")
	m.DeclareUnit("on.service", false, true)
	m.DeclareUnit("off.service", true, false)
	resourcetest.All(resourcetest.Write("/run/x", "x"), resourcetest.Write("/etc/modules-load.d/k.conf",
		"# mine\nmod\n"), resourcetest.Write("/etc/sysctl.d/k.conf", "a.b = 1\n"), resourcetest.Write("/etc/hostname",
		"new\n"))(t, m, env)
	m.Reboot()

	state := m.State()
	for key, want := range map[string]string{"hostname": "new", "module mod": "loaded", "sysctl a.b": "1",
		"unit on.service": "loaded active enabled", "unit off.service": "loaded inactive disabled", "path /run/x": ""} {
		if state[key] != want {
			t.Errorf("%s is %q, want %q", key, state[key], want)
		}
	}

	if names, err := env.Systemd.Loaded(t.Context(), "o?.service", "off.*"); err != nil ||
		!slices.Equal(names, []string{"off.service", "on.service"}) {
		t.Errorf("Loaded returned %q, %v", names, err)
	}
}

// Undoing a timer also resets its service and removes its timestamp file.
func TestUndoOfTimerResetsItsServiceAndTimestamp(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	const stamp = "/var/lib/systemd/timers/stamp-a.timer"
	resourcetest.Write("/etc/systemd/system/a.service", resourcetest.UnitText)(t, m, env)
	resourcetest.Write("/etc/systemd/system/a.timer", resourcetest.UnitText)(t, m, env)
	u := systemd.Unit{Name: "a.timer", Active: true, Enabled: true}
	if err := u.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}

	resourcetest.Write(stamp, "")(t, m, env)
	m.SetUnit("a.service", "failed")
	if err := u.Undo(t.Context(), env, resource.Observed{State: resource.Present,
		Values: map[string]string{"active": "inactive", "enabled": "disabled"}}); err != nil {
		t.Fatal(err)
	}

	if _, err := env.Files.Stat(stamp); err == nil {
		t.Error("the timestamp file still exists")
	}
	if s, err := env.Systemd.Unit(t.Context(), "a.service"); err != nil || s.Active != "inactive" {
		t.Errorf("the timer's service is %s, %v", s.Active, err)
	}
}

func TestPodsEndWhileTheUnitIsStopped(t *testing.T) {
	for fails, want := range map[string]string{
		"":                   "stop a.service, stop container api, stop container etcd, start a.service",
		"stop container api": "stop a.service, stop container api, start a.service",
	} {
		m := hosttest.New("m", nil)
		runtime := &hosttest.Runtime{}
		env := m.Env(nil)
		u := systemd.Unit{Name: "a.service", Active: true, RestartOn: []resource.ID{{Kind: "file", Name: "/a"}}}
		for _, name := range []string{"api", "etcd"} {
			u.EndFirst = append(u.EndFirst, resource.StaticPod{Name: name})
			runtime.Pods = append(runtime.Pods, &cri.PodSandbox{
				Id: name, Metadata: &cri.PodSandboxMetadata{Name: name + "-m"},
				Labels:      map[string]string{"io.kubernetes.pod.namespace": "kube-system"},
				Annotations: map[string]string{"kubernetes.io/config.source": "file"},
			})
			runtime.Containers = append(runtime.Containers,
				&cri.Container{Id: name, PodSandboxId: name, State: cri.ContainerState_CONTAINER_RUNNING})
		}

		m.SetRuntime(runtime)
		resourcetest.Write("/etc/systemd/system/a.service", resourcetest.UnitText)(t, m, env)
		if err := resource.Ensure(t.Context(), env, u); err != nil {
			t.Fatal(err)
		}

		var did []string
		m.Before = func(op string) error {
			if strings.HasPrefix(op, "stop ") || strings.HasPrefix(op, "start ") {
				did = append(did, op)
			}
			if op == fails {
				return errors.New("it hangs")
			}
			return nil
		}

		err := u.Fire(t.Context(), env, u.RestartOn)
		if got := strings.Join(did, ", "); got != want || (err == nil) != (fails == "") {
			t.Errorf("when %q fails: got operations %q and error %v", fails, got, err)
		}
	}
}

func TestUnitPausesAnother(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	u := systemd.Unit{Name: "a.service", Active: true, Pauses: "b.service"}
	for _, each := range []systemd.Unit{u, {Name: "b.service", Active: true}} {
		resourcetest.Write("/etc/systemd/system/"+each.Name, resourcetest.UnitText)(t, m, env)
		if err := resource.Ensure(t.Context(), env, each); err != nil {
			t.Fatal(err)
		}
	}

	var did []string
	m.Before = func(op string) error {
		if strings.HasPrefix(op, "stop ") || strings.HasPrefix(op, "start ") {
			did = append(did, op)
		}
		if op == "stop a.service" {
			return errors.New("it hangs")
		}
		return nil
	}

	err := u.Fire(t.Context(), env, []resource.ID{{Kind: "file", Name: "/a"}})
	const want = "stop b.service, stop a.service, start b.service, start a.service"
	if got := strings.Join(did, ", "); got != want || err == nil {
		t.Errorf("got operations %q and error %v", got, err)
	}
}

// The package of a unit that was originally running may have been removed since.
func TestUndoWithoutAFile(t *testing.T) {
	const file = "/etc/systemd/system/a.service"
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	u := systemd.Unit{Name: "a.service", Active: true, Enabled: true}
	resourcetest.Write(file, resourcetest.UnitText)(t, m, env)
	if err := resource.Ensure(t.Context(), env, u); err != nil {
		t.Fatal(err)
	}

	ran, err := u.Observe(t.Context(), env)
	if err := errors.Join(err, env.Files.Remove(file), u.Undo(t.Context(), env, ran)); err != nil {
		t.Fatal(err)
	}
	if s, err := env.Systemd.Unit(t.Context(), u.Name); err != nil || s.Runs() {
		t.Errorf("after Undo without the unit file, %s is %+v, error %v; want it stopped", u.Name, s, err)
	}
}
