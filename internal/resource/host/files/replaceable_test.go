package files

import (
	"os"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func foreignBinary(t *testing.T) []byte {
	t.Helper()
	content, err := os.ReadFile("/bin/true")
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func TestDamagedReplaceableCommandsAreRepaired(t *testing.T) {
	binary := foreignBinary(t)
	write := func(content []byte) func(string) error {
		return func(file string) error { return os.WriteFile(file, content, 0o755) }
	}
	for name, damage := range map[string]func(file string) error{
		"deleted":          os.Remove,
		"empty":            write(nil),
		"text":             write([]byte("garbage")),
		"edited script":    write([]byte("#!/bin/sh\nexit 1\n")),
		"truncated binary": write(binary[:len(binary)/2]),
		"not executable":   func(file string) error { return os.Chmod(file, 0o644) },
	} {
		t.Run(name, func(t *testing.T) {
			m := resourcetest.NewRootMachine(t)
			p := testProgram(t, m, "#!/bin/sh\n")
			p.Replaceable = true
			m.Apply(t, p)
			if err := damage(m.Files.At(p.link("one"))); err != nil {
				t.Fatal(err)
			}

			if got := m.Differs(t, p); len(got) != 1 {
				t.Errorf("the diff is %q; want one command", got)
			}
			m.Apply(t, p)
			if got := m.Differs(t, p); len(got) != 0 {
				t.Errorf("after the repair, the diff is %q", got)
			}
		})
	}
}

func TestOnlyCommandsNewerThanTheBinaryStay(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	p := testProgram(t, m, "#!/bin/sh\n")
	p.Replaceable = true
	p.ReplacesOlder = true
	m.Apply(t, p)
	if err := os.WriteFile(m.Files.At(p.link("one")), foreignBinary(t), 0o755); err != nil {
		t.Fatal(err)
	}
	if got := m.Differs(t, p); len(got) != 0 {
		t.Errorf("with a newer command, the diff is %q", got)
	}

	if err := os.Chtimes(m.Files.At(p.Path), time.Time{}, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if got := m.Differs(t, p); len(got) != 1 {
		t.Errorf("with an older command, the diff is %q; want that command", got)
	}
}
