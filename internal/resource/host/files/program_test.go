package files

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// testProgram returns a program with two commands and makes its blob available to the machine.
func testProgram(t *testing.T, m *resourcetest.RootMachine, content string) Program {
	t.Helper()
	blob := resourcetest.ArchiveOf(t, [2]string{"usr/", ""}, [2]string{"usr/local/bin/", ""},
		[2]string{"usr/local/bin/many", content})
	return Program{Name: "many", Path: "/usr/local/bin/many", Blob: m.Blobs.Add(blob), Size: int64(len(blob)),
		Commands: []string{"one", "two"}}
}

func TestProgramComesAndGoes(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	p := testProgram(t, m, "first")
	if got := m.Differs(t, p); len(got) != 3 || got[0] != "present: absent → present" ||
		got[1] != "command one: absent → link to many" {
		t.Fatalf("on a fresh machine the diff is %q", got)
	}
	before := m.Apply(t, p)
	tree := m.Files.Tree(t)
	if tree["/usr/local/bin/many"] != "-rwxr-xr-x first" || tree["/usr/local/bin/one"] != "→ many" ||
		tree["/usr/local/bin/two"] != "→ many" {
		t.Errorf("installed: %q", tree)
	}
	if len(m.Said) == 0 || !strings.HasPrefix(m.Said[len(m.Said)-1], "program many: ") ||
		!strings.HasSuffix(m.Said[len(m.Said)-1], "100 %") {
		t.Errorf("progress was %q", m.Said)
	}
	asked := len(m.Blobs.Asked)
	m.Apply(t, p)
	if len(m.Blobs.Asked) != asked {
		t.Error("a second Apply fetched the blob again")
	}
	m.Files.Opened = nil
	if m.Observe(t, p); slices.Contains(m.Files.Opened, p.Path) {
		t.Error("Observe read an unchanged binary")
	}

	next := testProgram(t, m, "second")
	if got := m.Differs(t, next); len(got) != 1 || got[0] != "content: from blob "+resource.ShortDigest(p.Blob)+
		" → from blob "+resource.ShortDigest(next.Blob) {
		t.Errorf("for another version, the diff is %q", got)
	}
	m.Apply(t, next)
	for range 2 {
		if err := next.Undo(t.Context(), m.Env, before); err != nil {
			t.Fatal(err)
		}
		if tree := m.Files.Tree(t); len(tree) != 0 {
			t.Errorf("Undo left %q", tree)
		}
	}
}

// The same binary in a differently compressed blob is not a change, so nothing restarts.
func TestProgramCompressedAnotherWay(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	p := testProgram(t, m, "first")
	p.Content = "sha256:unpacked"
	m.Apply(t, p)
	other := p
	other.Blob = "sha256:" + strings.Repeat("0", 64)
	if got := m.Differs(t, other); len(got) != 0 {
		t.Errorf("for another blob with the same content, the diff is %q", got)
	}

	other.Content = "sha256:another"
	if got := m.Differs(t, other); len(got) != 1 {
		t.Errorf("for different content, the diff is %q", got)
	}
}

func TestProgramPutsBackWhatWasThere(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	p := testProgram(t, m, "ours")
	m.Write(t, p.Path, "theirs", 0o700)
	m.Write(t, "/usr/local/bin/one", "their one", 0o750)
	if err := m.Files.Link("elsewhere", "/usr/local/bin/two"); err != nil {
		t.Fatal(err)
	}

	was := m.Files.Tree(t)
	if got := m.Differs(t, p); len(got) != 3 || !strings.Contains(got[0], "not the one that Kubewright installed") ||
		got[2] != "command two: link to elsewhere → link to many" {
		t.Errorf("the diff is %q", got)
	}

	before := m.Apply(t, p)
	if err := p.Undo(t.Context(), m.Env, before); err != nil {
		t.Fatal(err)
	}
	if now := m.Files.Tree(t); !maps.Equal(now, was) {
		t.Errorf("after Undo: got %q, want %q", now, was)
	}
}

func TestProgramNoticesWhatHappensToIt(t *testing.T) {
	for _, c := range []struct {
		name   string
		happen func(m *resourcetest.RootMachine, path string) error
		want   string // prefix of the only change
	}{
		{"deleted", func(m *resourcetest.RootMachine, path string) error { return os.Remove(m.Files.At(path)) },
			"present: absent"},
		{"replaced with the same size and mtime", func(m *resourcetest.RootMachine, path string) error {
			i, err := m.Files.Stat(path)
			if err != nil {
				return err
			}
			return errors.Join(m.Files.Write(path, resource.Attributes{Mode: 0o755}, strings.NewReader("FIRST")),
				os.Chtimes(m.Files.At(path), time.Time{}, i.ModTime))
		}, "content: "},
		{"edited in place with the mtime restored", func(m *resourcetest.RootMachine, path string) error {
			i, err := m.Files.Stat(path)
			if err != nil {
				return err
			}

			// File timestamps change only with the clock tick, so repeat until the ctime differs.
			for now := i; err == nil && now.Changed.Equal(i.Changed); now, err = m.Files.Stat(path) {
				err = errors.Join(os.WriteFile(m.Files.At(path), []byte("fIrst"), 0o755), os.Chtimes(m.Files.At(path),
					time.Time{}, i.ModTime))
				if err != nil {
					return err
				}
			}
			return err
		}, "content: "},
		{"not executable", func(m *resourcetest.RootMachine, path string) error {
			return os.Chmod(m.Files.At(path), 0o644)
		}, "mode: 0644 → 0755"},
		{"replaced by a symlink",
			func(m *resourcetest.RootMachine, path string) error { return m.Files.Link("/bin/true", path) },
			"type: link → file"},
		{"stamp lost", func(m *resourcetest.RootMachine, _ string) error {
			return m.Files.Remove(stampsDir + "/many.json")
		}, "content: "},
		{"stamp damaged", func(m *resourcetest.RootMachine, _ string) error {
			return os.WriteFile(m.Files.At(stampsDir+"/many.json"), []byte("{"), 0o644)
		}, "content: "},
		{"symlink removed", func(m *resourcetest.RootMachine, _ string) error {
			return m.Files.Remove("/usr/local/bin/two")
		}, "command two: absent"},
		{"symlink retargeted", func(m *resourcetest.RootMachine, _ string) error {
			return m.Files.Link("/bin/true", "/usr/local/bin/two")
		}, "command two: link to /bin/true"},
		{"copied back unchanged", func(m *resourcetest.RootMachine, path string) error {
			return errors.Join(m.Files.Remove(path), m.Files.Write(path, resource.Attributes{Mode: 0o755},
				strings.NewReader("first")))
		}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := resourcetest.NewRootMachine(t)
			p := testProgram(t, m, "first")
			m.Apply(t, p)
			if err := c.happen(m, p.Path); err != nil {
				t.Fatal(err)
			}

			got := m.Differs(t, p)
			if c.want == "" {
				if len(got) != 0 {
					t.Fatalf("the diff is %q", got)
				}
				return
			}
			if len(got) != 1 || !strings.HasPrefix(got[0], c.want) {
				t.Fatalf("the diff is %q, want %q", got, c.want)
			}

			m.Apply(t, p)
			if got := m.Files.Tree(t)[p.Path]; got != "-rwxr-xr-x first" {
				t.Errorf("after the repair, the file is %q", got)
			}
			m.Files.Opened = nil
			if m.Observe(t, p); slices.Contains(m.Files.Opened, p.Path) {
				t.Error("after the repair, Observe still reads the binary")
			}
		})
	}
}

func TestProgramThatCannotBeInstalled(t *testing.T) {
	good := [2]string{"usr/local/bin/many", "new"}
	for _, c := range []struct {
		name string
		blob func(t *testing.T, m *resourcetest.RootMachine) string
		free uint64
		want string
	}{
		{"disk full", func(t *testing.T, m *resourcetest.RootMachine) string {
			return m.Blobs.Add(resourcetest.ArchiveOf(t, [2]string{good[0], strings.Repeat("x", 5000)}))
		}, 4096,
			"program many needs 4.883KiB in /usr/local/bin, but only 4KiB are free"},
		{"damaged", func(t *testing.T, m *resourcetest.RootMachine) string {
			d := m.Blobs.Add(resourcetest.ArchiveOf(t, good))
			m.Blobs.Damaged = []string{d}
			return d
		}, 1 << 30, resourcetest.ErrDamaged.Error()},
		{"truncated", func(t *testing.T, m *resourcetest.RootMachine) string {
			b := resourcetest.ArchiveOf(t, [2]string{good[0], strings.Repeat("some content", 100000)})
			return m.Blobs.Add(b[:len(b)-20])
		}, 1 << 30, "unexpected EOF"},
		{"blob missing", func(*testing.T, *resourcetest.RootMachine) string { return "sha256:0" }, 1 << 30,
			"fetching program many"},
		{"another program", func(t *testing.T, m *resourcetest.RootMachine) string {
			return m.Blobs.Add(resourcetest.ArchiveOf(t, [2]string{"usr/bin/sh", ""}))
		}, 1 << 30, "contains usr/bin/sh instead of usr/local/bin/many"},
		{"two programs", func(t *testing.T, m *resourcetest.RootMachine) string {
			return m.Blobs.Add(resourcetest.ArchiveOf(t, good, [2]string{"usr/bin/sh", ""}))
		}, 1 << 30, "contains usr/bin/sh in addition to"},
		{"none", func(t *testing.T, m *resourcetest.RootMachine) string {
			return m.Blobs.Add(resourcetest.ArchiveOf(t, [2]string{"usr/", ""}))
		}, 1 << 30, "contains no file"},
		{"not an archive", func(_ *testing.T, m *resourcetest.RootMachine) string {
			return m.Blobs.Add([]byte("no archive at all"))
		}, 1 << 30, "unpacking program many"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := resourcetest.NewRootMachine(t)
			p := testProgram(t, m, "old")
			m.Apply(t, p)
			was := m.Files.Tree(t)
			p.Blob = c.blob(t, m)
			m.Files.Room = c.free
			if err := resource.Ensure(t.Context(), m.Env, p); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("Apply returned %v, want %q", err, c.want)
			}
			if now := m.Files.Tree(t); !maps.Equal(now, was) {
				t.Errorf("the files changed to %q from %q", now, was)
			}
		})
	}
}

func TestProgramLeavesDirectoriesAlone(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	p := testProgram(t, m, "new")
	if err := m.Files.Mkdir("/usr/local/bin/two", resource.Attributes{Mode: 0o755}); err != nil {
		t.Fatal(err)
	}

	var blocked resource.BlockedError
	if err := resource.Ensure(t.Context(), m.Env, p); !errors.As(err, &blocked) ||
		!strings.Contains(err.Error(), "/usr/local/bin/two is a directory") {
		t.Errorf("Apply returned %v", err)
	}
	if tree := m.Files.Tree(t); len(tree) != 0 {
		t.Errorf("Apply installed %q", tree)
	}
}

func TestReplaceableCommands(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	linked := testProgram(t, m, "#!/bin/sh\necho \"$@\"")
	m.Apply(t, linked)
	p := linked
	p.Replaceable = true
	m.Apply(t, p)
	if err := os.WriteFile(m.Files.At(p.link("one")), foreignBinary(t), 0o755); err != nil { // as cp does
		t.Fatal(err)
	}

	if said, err := exec.Command(m.Files.At(p.link("two")), "x").Output(); string(said) != "two x\n" {
		t.Errorf("the other command printed %q, %v", said, err)
	}
	if got := m.Differs(t, p); len(got) != 0 {
		t.Errorf("the diff is %q", got)
	}
	if got := m.Differs(t, linked); len(got) != 2 {
		t.Errorf("compared with symlinks, the diff is %q", got)
	}
}
