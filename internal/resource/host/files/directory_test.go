package files_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/local"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestDirectoriesThatWereThereAreEmptiedIfTheyWereEmpty(t *testing.T) {
	for _, c := range []struct {
		name  string
		purge bool
		had   []string // original files
		link  bool
		left  string // expected entries after Undo
	}{
		{"empty", true, nil, false, ""},
		{"root of a file system", true, []string{"lost+found/x"}, false, "lost+found"},
		{"not empty", true, []string{"theirs"}, false, "ours theirs"},
		{"without Purge", false, nil, false, "ours"},
		{"behind a link", true, nil, true, ""},
		{"not empty, behind a link", true, []string{"theirs"}, true, "ours theirs"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := hosttest.New("m", nil)
			env := m.Env(nil)
			if err := env.Files.Mkdir("/data", resource.Attributes{Mode: 0o700}); err != nil {
				t.Fatal(err)
			}

			d := files.Directory{Path: "/data", Purge: c.purge}
			if c.link {
				d.Path = "/srv/link"
				if err := env.Files.Link("../data", d.Path); err != nil {
					t.Fatal(err)
				}
			}

			put := func(name string) {
				t.Helper()
				if err := env.Files.Write("/data/"+name, resource.Attributes{Mode: 0o600},
					strings.NewReader("x")); err != nil {
					t.Fatal(err)
				}
			}
			for _, name := range c.had {
				put(name)
			}

			before, err := d.Observe(t.Context(), env)
			if err != nil {
				t.Fatal(err)
			}
			resourcetest.Settled(t, d, env)
			put("ours")

			for range 2 {
				if err := d.Undo(t.Context(), env, before); err != nil {
					t.Fatal(err)
				}
				if left, err := env.Files.List("/data"); err != nil || strings.Join(left, " ") != c.left {
					t.Errorf("the directory contains %q, %v", left, err)
				}
			}

			if i, err := env.Files.Stat("/data"); err != nil || i.Mode != 0o700 {
				t.Errorf("after Undo, Stat(/data) = %+v, %v; want mode 0700", i, err)
			}
		})
	}
}

// TestClearLeavesMounts mounts a file system first below a directory and then on the directory itself.
func TestClearLeavesMounts(t *testing.T) {
	machine, err := local.New("/")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := machine.Close(); err != nil {
			t.Error(err)
		}
	})

	tree := machine.Files
	dir := t.TempDir()
	link := filepath.Join(t.TempDir(), "link")
	sub := filepath.Join(dir, "sub")
	for _, err := range []error{os.Mkdir(sub, 0o755), os.Symlink(dir, link), os.WriteFile(filepath.Join(dir, "ours"),
		nil, 0o600)} {
		if err != nil {
			t.Fatal(err)
		}
	}

	mount := func(where string) {
		t.Helper()
		if err := unix.Mount("none", where, "tmpfs", 0, "size=64k"); err != nil {
			t.Skip("mounting needs root:", err)
		}
		t.Cleanup(func() { _ = unix.Unmount(where, unix.MNT_DETACH) })
		if err := os.WriteFile(filepath.Join(where, "x"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	mount(sub)
	for _, name := range []string{dir, link} {
		if err := tree.Clear(name); err == nil || !strings.Contains(err.Error(), "a file system is mounted at "+sub) {
			t.Errorf("clearing %s: %v", name, err)
		}
	}

	for _, name := range []string{filepath.Join(sub, "x"), filepath.Join(dir, "ours")} {
		if _, err := os.Stat(name); err != nil {
			t.Error(err)
		}
	}

	if err := unix.Unmount(sub, 0); err != nil {
		t.Fatal(err)
	}
	if err := tree.Clear(link); err != nil {
		t.Error(err)
	}

	mount(dir) // like a dedicated, empty disk
	if err := tree.Clear(dir); err != nil {
		t.Error(err)
	}
	if left, err := tree.List(dir); err != nil || len(left) > 0 {
		t.Errorf("the directory contains %q, %v", left, err)
	}

	if err := unix.Unmount(dir, 0); err != nil {
		t.Errorf("the directory is no longer a mount point: %v", err)
	}
	if left, err := tree.List(dir); err != nil || len(left) > 0 {
		t.Errorf("the directory under the mount contains %q, %v", left, err)
	}
	if err := tree.Clear(filepath.Join(dir, "none")); err != nil {
		t.Errorf("clearing a missing directory: %v", err)
	}
}
