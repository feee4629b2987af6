package reboot

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const bootFile = "/proc/sys/kernel/random/boot_id"

func bootedMachine(t *testing.T) (*hosttest.Machine, *resource.Env) {
	m := hosttest.New("m1", nil)
	env := m.Env(nil)
	resourcetest.WriteFile(t, env, bootFile, "first\n")
	return m, env
}

// rebootingMachine returns a machine on which systemctl exits with the given code, and the list of its operations.
func rebootingMachine(t *testing.T, code int) (*hosttest.Machine, *resource.Env, *[]string) {
	m, env := bootedMachine(t)
	for _, unit := range (Reboot{VirtualIP: true, StaticPods: true}).units() {
		m.DeclareUnit(unit, true, true)
	}

	m.SetProgram("systemctl", func(context.Context, resource.Command) (resource.Output, error) {
		return resource.Output{Code: code, Stderr: "Operation inhibited"}, nil
	})
	ops := new([]string)
	m.Before = func(op string) error {
		if strings.HasPrefix(op, "stop ") || strings.HasPrefix(op, "run ") {
			*ops = append(*ops, op)
		}
		return nil
	}
	return m, env, ops
}

func TestRebootsOnce(t *testing.T) {
	m, env, ops := rebootingMachine(t, 0)
	r := Reboot{BootID: "first", VirtualIP: true, StaticPods: true}
	booted := Booted{BootID: "first"}
	if _, err := booted.Check(t.Context(), env); err == nil {
		t.Error("the probe waits although no reboot has started")
	}

	resourcetest.Settled(t, r, env)
	resourcetest.Settled(t, r, env) // while the host shuts down
	if why, err := booted.Check(t.Context(), env); !why.Failed() || err != nil {
		t.Errorf("during the shutdown: %q, %v", why, err)
	}

	m.Reboot()
	resourcetest.WriteFile(t, env, bootFile, "second\n")
	resourcetest.Settled(t, r, env)
	if why, err := booted.Check(t.Context(), env); why.Failed() || err != nil {
		t.Errorf("after the boot: %q, %v", why, err)
	}

	want := []string{"stop " + facts.BalancerUnit, "stop " + facts.AddressUnit, "stop kubelet.service",
		"run systemctl reboot"}
	if !slices.Equal(*ops, want) {
		t.Errorf("got %q, want %q", *ops, want)
	}
}

func TestRefusedRebootRestartsServices(t *testing.T) {
	_, env, _ := rebootingMachine(t, 1)
	r := Reboot{BootID: "first", VirtualIP: true, StaticPods: true}
	if err := resource.Ensure(t.Context(), env, r); err == nil || !strings.Contains(err.Error(), "inhibited") {
		t.Errorf("Ensure() = %v; want an error that the reboot is inhibited", err)
	}

	if len(r.units()) == 0 {
		t.Fatalf("%+v stops no units; want at least one", r)
	}
	for _, name := range r.units() {
		if unit, _ := env.Systemd.Unit(t.Context(), name); !unit.Runs() {
			t.Errorf("%s stays stopped", name)
		}
	}

	if UnderWay(env) {
		t.Error("the host counts as shutting down")
	}
}

func TestCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, env := bootedMachine(t)
		starts := 0
		shown := ""
		env.Progress = func(message string) { shown += message }
		m.SetProgram("systemd-run", func(context.Context, resource.Command) (resource.Output, error) {
			starts++
			m.DeclareUnit(commandUnit, true, false)
			return resource.Output{}, nil
		})
		finish := func(output, code string) {
			resourcetest.WriteFile(t, env, outputFile, output)
			resourcetest.WriteFile(t, env, exitFile, code)
			m.SetUnit(commandUnit, "inactive")
		}
		expect := func(c Command, wantStarts int, want string) {
			t.Helper()
			err := resource.Ensure(t.Context(), env, c)
			if starts != wantStarts ||
				(err == nil) != (want == "") ||
				(err != nil && !strings.Contains(err.Error(), want)) {
				t.Fatalf("%d starts, %v; want %d starts, %q", starts, err, wantStarts, want)
			}
		}
		c := Command{Request: "r1", BootID: "first", Script: "update", Timeout: time.Minute}
		other := c
		other.Script = "other"

		expect(c, 1, "still running after 1m0s")
		expect(other, 1, "an earlier command is still running")
		finish("no \x1b[31mspace", "100\n")
		expect(c, 1, "exit code 100")
		if shown != "no  [31mspace" {
			t.Errorf("shown: %q", shown)
		}
		expect(c, 1, "exit code 100") // the reply was lost
		c.Planned = time.Now()
		expect(c, 2, "still running")
		finish("", "0\n")
		expect(c, 2, "")
		expect(c, 2, "")

		resourcetest.WriteFile(t, env, bootFile, "second\n")
		expect(c, 2, "")
		if _, blocked := errors.AsType[resource.BlockedError](resource.Ensure(t.Context(), env, other)); !blocked {
			t.Error("a command that was planned for an earlier boot is not blocked")
		}
	})
}

func TestOutputIsBounded(t *testing.T) {
	var o output
	shown := o.add(strings.Repeat("1%\r"+strings.Repeat("ab ", maxLine)+"\r\n\n", 2*maxShown) + "the end")
	if len(shown) != maxShown+1 || len([]rune(shown[0])) != maxLine || !strings.HasPrefix(shown[0], "ab") {
		t.Errorf("%d lines are shown, first %q", len(shown), shown[0])
	}
	if got := o.summary(); strings.Count(got, "\n") != maxLast || !strings.HasSuffix(got, "the end") {
		t.Errorf("summary: %s", got)
	}
}
