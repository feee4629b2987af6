package systemd_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestRestartOfHungUnits(t *testing.T) {
	const unit = "a.service"
	for name, c := range map[string]struct {
		age             time.Duration
		child           string
		leavesChildren  bool
		fails, restarts bool
	}{
		"just started":               {time.Second, "S", false, false, false},
		"started long ago":           {time.Hour, "S", false, false, true},
		"a suspended worker":         {time.Second, "T", false, true, true},
		"a suspended container shim": {time.Second, "T", true, false, false},
	} {
		m := hosttest.New("m1", nil)
		env := m.Env(nil)
		m.DeclareUnit(unit, true, true)
		m.SetService(unit, resource.ServiceState{Main: 7, Cgroup: "/a", LeavesChildren: c.leavesChildren})
		m.SetClock(c.age)
		resourcetest.WriteFile(t, env, "/sys/fs/cgroup/a/cgroup.procs", "7\n8\n")
		resourcetest.WriteFile(t, env, "/proc/7/stat", "7 (a) T (b) S 1")
		resourcetest.WriteFile(t, env, "/proc/8/stat", "8 (a) "+c.child+" 7")

		p := systemd.UnitActive{Name: unit}
		why, err := p.Check(t.Context(), env)
		if err != nil || why.Failed() != c.fails || (c.fails && p.Escalation(why).Fix == nil) {
			t.Errorf("%s: the probe reports %q, %v", name, why, err)
		}
		if err := resource.Ensure(t.Context(), env, systemd.Restarted{Name: unit}); err != nil ||
			m.Restarts(unit) == 1 != c.restarts {
			t.Errorf("%s: %d restarts, %v", name, m.Restarts(unit), err)
		}
	}
}

func TestForeignFilesAreNamed(t *testing.T) {
	const unit, failed = systemd.KubeletUnit, `E1220 10:19:45.000000 1 run.go:72] "command failed" err=`
	for name, c := range map[string]struct {
		flags, log, reason, advice string
		certain                    bool
	}{
		"an unknown flag": {"X=--token=secret --gone=1", `"failed to parse kubelet flag: unknown flag: --gone"`,
			"unknown flag: --gone; --gone is set in /etc/default/kubelet",
			"Remove or correct --gone in /etc/default/kubelet on", true},
		"a bad value": {"X=--v=x --max-pods=x", `"invalid argument for --max-pods"`,
			"--max-pods is set in /etc/default/kubelet", "Remove or correct --max-pods in", false},
		"a flag in a comment": {"# --gone\nX=--gone-too --token=secret", `"unknown flag: --gone"`,
			"it also reads settings from /etc/default/kubelet", "Check the settings in those files", false},
		"only comments": {"# X=--gone", `"unknown flag: --gone"`, "unknown flag: --gone", "Correct the error", false},
	} {
		m := hosttest.New("m1", nil)
		env := m.Env(nil)
		m.DeclareUnit(unit, true, true)
		m.SetUnit(unit, "activating", failed+c.log)
		resourcetest.WriteFile(t, env, systemd.KubeadmDropIn, "[Service]\nEnvironmentFile=-/etc/default/kubelet\n")
		resourcetest.WriteFile(t, env, "/etc/default/kubelet", c.flags)

		p := systemd.UnitActive{Name: unit}
		why, err := p.Check(t.Context(), env)
		if (err != nil) != c.certain || !strings.HasSuffix(why.Message, c.reason) ||
			strings.Contains(fmt.Sprintf("%#v %v", why, err), "secret") {
			t.Errorf("%s: the probe reports %q, %v", name, why, err)
		}
		if remedy := p.Escalation(why).Remedy(); !strings.HasPrefix(remedy, c.advice) {
			t.Errorf("%s: the remedy is %q", name, remedy)
		}
	}
}

func TestInputsRestartOnce(t *testing.T) {
	const unit, config = "containerd.service", "/etc/containerd/config.toml"
	service := systemd.Unit{Name: unit, RestartOn: []resource.ID{{Kind: "file", Name: config}}}
	for _, file := range []string{config, "/etc/bundle.crt", "/etc/containerd/conf.d/mine.toml",
		"/etc/systemd/system/containerd.service.d/mine.conf"} {
		m := hosttest.New("m1", nil)
		env := m.Env(nil)
		r := systemd.InputsOf(service, "/etc/bundle.crt", "/missing")
		resourcetest.WriteFile(t, env, file, "a=1")
		m.SetClock(time.Minute)
		m.DeclareUnit(unit, true, true)

		for i, want := range []int{0, 1, 1} {
			if m.SetClock(time.Duration(i+2) * time.Minute); i == 1 {
				resourcetest.WriteFile(t, env, file, "a=2")
			}
			if err := resource.Ensure(t.Context(), env, r); err != nil || m.Restarts(unit) != want {
				t.Errorf("%s: %d restarts after run %d, %v; want %d", file, m.Restarts(unit), i+1, err, want)
			}
		}
	}
}
