package files_test

import (
	"io"
	"io/fs"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestOwnProgramDrift(t *testing.T) {
	const version = "version: another → this one"
	agent := strings.Repeat("x", 1<<20) // a whole number of chunks
	for _, c := range []struct {
		name, content string
		mode          fs.FileMode
		owner, want   string
	}{
		{"unchanged", agent, 0o755, "", ""},
		{"last byte", agent[1:] + "y", 0o755, "", version},
		{"truncated", agent[:len(agent)/2], 0o755, "", version},
		{"extended", agent + "x", 0o755, "", version},
		{"mode", agent, 0o777, "", "mode: 0777 → 0755"},
		{"owner", agent, 0o755, "u", "owner: u:root → root:root"},
	} {
		t.Run(c.name, func(t *testing.T) {
			env := hosttest.New("m", nil).Env(nil)
			p := files.OwnProgram{Path: "/usr/local/bin/own"}
			env.Program = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(agent)), nil }
			err := env.Files.Write(p.Path, resource.Attributes{Mode: c.mode, Owner: c.owner},
				strings.NewReader(c.content))
			if err != nil {
				t.Fatal(err)
			}
			o, err := p.Observe(t.Context(), env)
			if got := resourcetest.FormatChanges(p.Diff(o)); err != nil || got != c.want {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}

func TestCorruptOwnProgramIsNoticedWithoutTheAgent(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	p := files.OwnProgram{Path: "/usr/local/bin/own"}
	env.Program = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("agent")), nil }
	if err := resource.Ensure(t.Context(), env, p); err != nil {
		t.Fatal(err)
	}

	env.Program = nil
	for content, differs := range map[string]bool{"agent": false, "Agent": true} {
		if err := env.Files.Write(p.Path, resource.Attributes{Mode: 0o755}, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
		if o, err := p.Recheck(t.Context(), env); err != nil || (len(p.Diff(o)) > 0) != differs {
			t.Errorf("Recheck() of %q = %v, %v; want a difference: %t", content, o, err, differs)
		}
	}
}
