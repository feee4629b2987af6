package files_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestBlockInto(t *testing.T) {
	const begin, end = "# BEGIN kubewright h\n", "# END kubewright h\n"
	for _, c := range []struct{ name, before, want string }{
		{"replaced in place", "a\r\n" + begin + "old\n" + end + "\n z ", "a\r\n" + begin + "new\n" + end + "\n z "},
		{"at the end without a final newline", "a\n" + begin + "old\n" + "# END kubewright h",
			"a\n" + begin + "new\n" + end},
		{"several", "a\n" + begin + end + "b\n" + begin + "old\n" + end + "c\n", "a\n" + begin + "new\n" + end +
			"b\nc\n"},
		{"block with another name", "# BEGIN kubewright hh\n# END kubewright hh\n",
			"# BEGIN kubewright hh\n# END kubewright hh\n" + begin + "new\n" + end},
		{"an empty file", "", begin + "new\n" + end},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := hosttest.New("m", nil)
			env := m.Env(nil)
			resourcetest.Write("/f", c.before)(t, m, env)
			b := files.Block{Path: "/f", Name: "h", Text: "new"}
			resourcetest.Settled(t, b, env)
			if got, want := describePath(t, env.Files, "/f"), quoted(c.want); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

func TestBlockStaysLast(t *testing.T) {
	const block = "# BEGIN kubewright h\nours\n# END kubewright h\n"
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	resourcetest.Write("/f", "a\n"+block+"appended")(t, m, env)
	resourcetest.Settled(t, files.Block{Path: "/f", Name: "h", Text: "ours", Last: true}, env)
	if got, want := describePath(t, env.Files, "/f"), quoted("a\nappended\n"+block); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func quoted(text string) string { return fmt.Sprintf("0664 u:g %q", text) }

func TestBlockDiffShowsTheFile(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	resourcetest.Write("/f", "1\n2\n3\n4\n")(t, m, env)
	b := files.Block{Path: "/f", Name: "h", Text: "new"}
	o, err := b.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	d := b.Diff(o)
	if want := []string{"@@ line 3 @@", " 3", " 4", "+# BEGIN kubewright h", "+new",
		"+# END kubewright h"}; len(d) != 1 || !slices.Equal(d[0].Lines, want) {
		t.Errorf("got diff %+v", d)
	}
}

func TestBlockRemovesAStaleDuplicate(t *testing.T) {
	const current = "# BEGIN kubewright h\nnew\n# END kubewright h\n"
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	resourcetest.Write("/f", current+"other\n# BEGIN kubewright h\nold\n# END kubewright h\n")(t, m, env)

	if err := resource.Ensure(t.Context(), env, files.Block{Path: "/f", Name: "h", Text: "new"}); err != nil {
		t.Fatal(err)
	}
	if got, err := resource.ReadFile(env, "/f"); string(got) != current+"other\n" {
		t.Errorf("the file is %q, %v; want one block and the other line", got, err)
	}
}

func TestBlockFollowsALink(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	resourcetest.Write("/run/f", "a\n")(t, m, env)
	if err := env.Files.Link("../run/f", "/etc/f"); err != nil {
		t.Fatal(err)
	}

	before := m.State()
	b := files.Block{Path: "/etc/f", Name: "h"}
	o, err := b.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}

	resourcetest.Settled(t, b, env)
	if got := describePath(t, env.Files, "/etc/f"); got != "link to ../run/f" {
		t.Errorf("the symlink became %s", got)
	}
	if err := b.Undo(t.Context(), env, o); err != nil {
		t.Fatal(err)
	}

	if d := (resourcetest.Scenario{}).Differences(before, m.State()); len(d) > 0 {
		t.Errorf("Undo did not restore the original state: %q", d)
	}
	if err := env.Files.Link("f", "/etc/f"); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Observe(t.Context(), env); err == nil {
		t.Error("Observe succeeded on a symlink loop")
	}
}

func TestBlockLeavesWhatOthersWrote(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	b := files.Block{Path: "/f", Name: "h", Text: "x"}
	o, err := b.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}

	resourcetest.Settled(t, b, env)
	resourcetest.Write("/f", "mine\n# BEGIN kubewright h\nx\n# END kubewright h\n")(t, m, env)
	if err := b.Undo(t.Context(), env, o); err != nil {
		t.Fatal(err)
	}
	if got, want := describePath(t, env.Files, "/f"), quoted("mine\n"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestBlockComesOnceSomethingAnswers(t *testing.T) {
	asked := 0
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked++
		if asked < 3 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer s.Close()
	env := hosttest.New("m", nil).Env(nil)
	b := files.Block{Path: "/f", Name: "h", Text: "x", Once: &systemd.HTTPAnswers{Name: "the API", URL: s.URL}}
	if err := b.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}
	if got := describePath(t, env.Files, "/f"); !strings.Contains(got, "kubewright h\\nx\\n") || asked != 3 {
		t.Errorf("after %d probes, the file is %s", asked, got)
	}
	resourcetest.Settled(t, b, env)

	s.Close()
	ctx, cancel := context.WithCancel(t.Context())
	env.Progress = func(said string) {
		if !strings.Contains(said, "the API: ") {
			t.Errorf("progress while the endpoint is down = %q; want it to name the API", said)
		}
		cancel()
	}
	b.Text = "y"
	if err := b.Apply(ctx, env, resource.Observed{}); !errors.Is(err, context.Canceled) {
		t.Errorf("Apply() while the endpoint is down = %v; want context.Canceled", err)
	}
	if got := describePath(t, env.Files, "/f"); strings.Contains(got, "y") {
		t.Errorf("the block was written although the endpoint is down: %s", got)
	}
}
