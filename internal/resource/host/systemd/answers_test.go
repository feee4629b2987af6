package systemd_test

import (
	"context"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestAnswers(t *testing.T) {
	for _, c := range []struct {
		name string
		out  resource.Output
		why  string
	}{
		{"well", resource.Output{Stdout: "fine"}, ""},
		{"errors first", resource.Output{Code: 1, Stdout: "out", Stderr: "first\nlast \n"}, "it: last"},
		{"only output", resource.Output{Code: 1, Stdout: "first\nout\n"}, "it: out"},
		{"silent", resource.Output{Code: 1}, "it: no output"},
	} {
		m := hosttest.New("m", nil)
		m.SetProgram("ask", func(_ context.Context, cmd resource.Command) (resource.Output, error) {
			if strings.Join(cmd.Args, " ") != "a b" {
				t.Errorf("%s: got arguments %q", c.name, cmd.Args)
			}
			return c.out, nil
		})
		why, err := systemd.Answers{Name: "it", Command: []string{"ask", "a", "b"}}.Check(t.Context(), m.Env(nil))
		if err != nil || why.Message != c.why {
			t.Errorf("%s: Check() = %q, %v; want %q", c.name, why, err, c.why)
		}
	}

	if why, err := (systemd.Answers{Name: "it", Command: []string{"ask"}}).Check(t.Context(),
		hosttest.New("m", nil).Env(nil)); err == nil {
		t.Errorf("for a missing program: got %q and no error", why)
	}
}

func TestAnswersInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := hosttest.New("m", nil)
		m.SetProgram("ask", func(ctx context.Context, _ resource.Command) (resource.Output, error) {
			<-ctx.Done()
			return resource.Output{}, ctx.Err()
		})

		p := systemd.Answers{Name: "it", Command: []string{"ask"}}
		if why, err := p.Check(t.Context(), m.Env(nil)); err != nil || why.Message != "it did not respond within 5s" {
			t.Errorf("Check() of a command that hangs = %q, %v; want a timeout after 5s", why, err)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := p.Check(ended, m.Env(nil)); err == nil {
			t.Error("a canceled check returned no error")
		}
	})
}

func TestAnswersIfInstalled(t *testing.T) {
	for want, err := range map[string]error{"": fs.ErrNotExist, "clock: no daemon": nil} {
		run := func(context.Context, resource.Command) (resource.Output, error) {
			return resource.Output{Code: 1, Stderr: "no daemon"}, err
		}
		p := systemd.Answers{Name: "clock", Command: []string{"chronyc"}, IfInstalled: true}
		got, err := p.Check(t.Context(), &resource.Env{Exec: resourcetest.ExecFunc(run)})
		if got.Message != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
