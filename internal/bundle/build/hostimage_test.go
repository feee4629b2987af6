package build

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// localFiles returns files from this machine as if they had been unpacked from packages.
func localFiles(t *testing.T, patterns ...string) map[string]entry {
	t.Helper()
	all := map[string]entry{}
	for _, pattern := range patterns {
		names, _ := filepath.Glob(pattern)
		for _, name := range names {
			link, _ := os.Readlink(name)
			content, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			all[name[1:]] = entry{link: link, content: content, mode: 0o755}
		}
	}
	return all
}

func TestHostImageHasWhatItsProgramsNeed(t *testing.T) {
	all := localFiles(t, "/usr/bin/cat", "/usr/lib*/ld-linux*", "/usr/lib/*/ld-linux*", "/usr/lib/*/lib[cm].so.6")
	recipe := HostImageRecipe{Launched: []string{"usr/bin/cat"}}
	chosen, err := recipe.choose(all)
	if err != nil {
		t.Fatal(err)
	}

	root := t.TempDir()
	for name, e := range chosen {
		if strings.Contains(name, "libm.so") {
			t.Errorf("the image contains %s, which no binary links against", name)
		}
		name = filepath.Join(root, name)
		err := os.MkdirAll(filepath.Dir(name), 0o755)
		if e.link != "" {
			err = os.Symlink(e.link, name)
		} else if !e.dir {
			err = os.WriteFile(name, e.content, 0o755)
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	out, err := exec.Command(root+"/host/bin/cat", "/proc/self/comm", "/proc/self/maps").CombinedOutput()
	if err != nil || !strings.HasPrefix(string(out), "cat\n") {
		t.Fatalf("the launcher printed %s: %v", out, err)
	}

	if !strings.Contains(string(out), ".so") {
		t.Errorf("the binary's memory map is %s; want at least one library", out)
	}
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, ".so") && !strings.Contains(line, root) {
			t.Errorf("the binary loaded a library from the host: %s", line)
		}
	}

	_, err = recipe.choose(localFiles(t, "/usr/bin/cat", "/usr/lib*/ld-linux*", "/usr/lib/*/ld-linux*"))
	if err == nil || !strings.Contains(err.Error(), "libc.so.6") {
		t.Errorf("without a library: %v", err)
	}
}
