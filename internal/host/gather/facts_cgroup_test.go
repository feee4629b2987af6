package gather

import "testing"

func TestMemoryCgroup(t *testing.T) {
	for _, c := range []struct {
		file, content string
		disabled      bool
	}{
		{"cgroup.controllers", "cpuset cpu io memory pids\n", false},
		{"cgroup.controllers", "cpuset cpu io pids\n", true},
		{"memory/tasks", "1\n", false},
		{"systemd/tasks", "1\n", true},
	} {
		if f := gather(t, map[string]string{"/sys/fs/cgroup/" + c.file: c.content}); f.NoMemoryCgroup != c.disabled {
			t.Errorf("%s with %q: disabled is %t", c.file, c.content, f.NoMemoryCgroup)
		}
	}
}
