//go:build ownkernel

package hosttest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/local"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// host is the fake or the real machine.
type host struct {
	*resource.Env
	// installPackage creates a stopped unit as a package does, and crash makes a running unit fail.
	installPackage, crash func(unit string)
}

// TestContract runs each operation in each state, on a fake machine and on this one, and expects the same results. It
// changes this machine's systemd, so it runs only on a test machine: see TestFakesLikeTheRealHost in test/e2e.
func TestContract(t *testing.T) {
	compareHosts(t, "/etc/systemd/system/contract-%d.service", unitStates, unitOperations, describeUnit)
	compareHosts(t, "/var/lib/contract-%d/path", pathStates, pathOperations, describePath)
}

// action changes a unit or a path. A unit is named by the path of its file.
type action func(ctx context.Context, h host, path string) error

// compareHosts gives each pair of a state and an operation a path of its own.
func compareHosts(t *testing.T, pathFormat string, states map[string][]action, operations map[string]action,
	describe func(context.Context, host, string, error) string) {
	fake := fakeHost()
	real := realHost(t)
	count := 0
	for _, state := range slices.Sorted(maps.Keys(states)) {
		for _, operation := range slices.Sorted(maps.Keys(operations)) {
			count++
			path := fmt.Sprintf(pathFormat, count)
			result := func(h host) string {
				for _, prepare := range states[state] {
					if err := prepare(t.Context(), h, path); err != nil {
						t.Fatalf("preparing the state %q: %v", state, err)
					}
				}
				return describe(t.Context(), h, path, operations[operation](t.Context(), h, path))
			}
			if got, want := result(fake), result(real); got != want {
				t.Errorf("%s in the state %q:\nthe fake:  %s\nthe real:  %s", operation, state, got, want)
			}
		}
	}
}

func fakeHost() host {
	m := hosttest.New("fake", nil)
	return host{
		Env:            m.Env(nil),
		installPackage: func(unit string) { m.DeclareUnit(unit, false, false) },
		crash:          func(unit string) { m.SetUnit(unit, "failed") },
	}
}

func realHost(t *testing.T) host {
	m, err := local.New("/")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })

	shell := func(script, unit string) {
		if out, err := exec.Command("sh", "-c", script, "sh", unit, unitText).CombinedOutput(); err != nil {
			t.Fatalf("the script %q failed: %v\n%s", script, err, out)
		}
	}
	return host{
		Env:            m.Env(),
		installPackage: func(unit string) { shell(`echo "$2" >/lib/systemd/system/$1 && systemctl daemon-reload`, unit) },
		crash: func(unit string) {
			shell(`systemctl kill --signal=KILL $1 && timeout 60 sh -c "until systemctl is-failed $1; do :; done"`, unit)
		},
	}
}

const unitText = "[Service]\nExecStart=/bin/sleep infinity\nExecReload=/bin/true\n[Install]\nWantedBy=multi-user.target\n"

func unitAt(path string) string { return path[strings.LastIndex(path, "/")+1:] }

// onUnit turns a method of systemd into an action.
func onUnit(method func(resource.Systemd, context.Context, string) error) action {
	return func(ctx context.Context, h host, path string) error { return method(h.Systemd, ctx, unitAt(path)) }
}

func write(content string) action {
	return func(_ context.Context, h host, path string) error {
		return h.Files.Write(path, resource.Attributes{Mode: 0o644}, strings.NewReader(content))
	}
}

func remove(_ context.Context, h host, path string) error { return h.Files.Remove(path) }

func daemonReload(ctx context.Context, h host, _ string) error { return h.Systemd.DaemonReload(ctx) }

func installPackage(_ context.Context, h host, path string) error {
	h.installPackage(unitAt(path))
	return nil
}

func crash(_ context.Context, h host, path string) error {
	h.crash(unitAt(path))
	return nil
}

var (
	start  = onUnit(resource.Systemd.Start)
	enable = onUnit(resource.Systemd.Enable)
	mask   = onUnit(resource.Systemd.Mask)
)

var unitStates = map[string][]action{
	"missing":                        nil,
	"stopped":                        {write(unitText)},
	"enabled":                        {write(unitText), enable},
	"running":                        {write(unitText), start},
	"failed":                         {write(unitText), start, crash},
	"running with a changed file":    {write(unitText), start, write(unitText + "# changed\n")},
	"running without its file":       {write(unitText), start, remove},
	"running, but no longer defined": {write(unitText), start, remove, daemonReload},
	"from a package":                 {installPackage},
	"masked":                         {installPackage, mask},
	"masked and missing":             {mask},
	"masked while running":           {installPackage, start, mask},
}

var unitOperations = map[string]action{
	"DaemonReload": daemonReload,
	"Start":        start,
	"Stop":         onUnit(resource.Systemd.Stop),
	"Restart":      onUnit(resource.Systemd.Restart),
	"Reload":       onUnit(resource.Systemd.Reload),
	"Enable":       enable,
	"Disable":      onUnit(resource.Systemd.Disable),
	"Mask":         mask,
	"Unmask":       onUnit(resource.Systemd.Unmask),
}

func describeUnit(ctx context.Context, h host, path string, result error) string {
	u, err := h.Systemd.Unit(ctx, unitAt(path))
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("refused: %t, Load: %s, Active: %s, File: %q, Reload: %t", result != nil, u.Load, u.Active,
		u.File, u.Reload)
}

func mkdir(_ context.Context, h host, path string) error {
	return h.Files.Mkdir(path, resource.Attributes{Mode: 0o750})
}

func link(_ context.Context, h host, path string) error { return h.Files.Link("path.target", path) }

// at applies an action to the path with a suffix.
func at(suffix string, do action) action {
	return func(ctx context.Context, h host, path string) error { return do(ctx, h, path+suffix) }
}

var pathStates = map[string][]action{
	"missing with its parent": nil,
	"missing":                 {at(".other", write("other"))},
	"below a file": {func(ctx context.Context, h host, path string) error {
		return write("parent")(ctx, h, strings.TrimSuffix(path, "/path"))
	}},
	"file":                {write("old")},
	"empty directory":     {mkdir},
	"directory":           {at("/entry", write("old"))},
	"link to a file":      {at(".target", write("old")), link},
	"link to a directory": {at(".target/entry", write("old")), link},
	"dangling link":       {link},
}

var pathOperations = map[string]action{
	"Write":     write("new"),
	"Mkdir":     mkdir,
	"Link":      link,
	"Remove":    remove,
	"RemoveAll": func(_ context.Context, h host, path string) error { return h.Files.RemoveAll(path) },
	"Clear":     func(_ context.Context, h host, path string) error { return h.Files.Clear(path) },
	"Move away": func(_ context.Context, h host, path string) error { return h.Files.Move(path, path+".moved") },
	"Move onto": func(ctx context.Context, h host, path string) error {
		if err := write("new")(ctx, h, path+".new"); err != nil {
			return err
		}
		return h.Files.Move(path+".new", path)
	},
	"SetAttributes": func(_ context.Context, h host, path string) error {
		return h.Files.SetAttributes(path, resource.Attributes{Mode: 0o700})
	},
}

// describePath tells what each way of reading returns for the path, and for the target of its link.
func describePath(_ context.Context, h host, path string, result error) string {
	text := outcome(result)
	for _, p := range []string{path, path + ".target"} {
		info, statErr := h.Files.Stat(p)
		names, listErr := h.Files.List(p)
		content, readErr := read(h, p)
		text += fmt.Sprintf("; Stat: %s %v; List: %s %q; Open: %s %q", outcome(statErr), info.Type|info.Mode,
			outcome(listErr), names, outcome(readErr), content)
	}
	return text
}

func read(h host, path string) ([]byte, error) {
	r, err := h.Files.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return io.ReadAll(r)
}

// outcome reduces an error to what callers distinguish.
func outcome(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, fs.ErrNotExist):
		return "missing"
	}
	return "refused"
}
