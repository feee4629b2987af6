package condition

import "testing"

func TestCrashesResembleEachOtherDespiteNumbers(t *testing.T) {
	first := NewCrash(1, 1, []string{"old error", "12:00:01 kubelet[311]: invalid configuration at 0xc000a1"})
	for _, c := range []struct {
		code int
		line string
		want bool
	}{
		{1, "12:00:11 kubelet[5120]: invalid configuration at 0xc0ffee", true},
		{2, "12:00:11 kubelet[5120]: invalid configuration at 0xc0ffee", false},
		{1, "12:00:11 kubelet[5120]: unknown flag: --x", false},
	} {
		if got := first.Resembles(NewCrash(2, c.code, []string{c.line})); got != c.want {
			t.Errorf("Resembles(code %d, %q) = %v; want %v", c.code, c.line, got, c.want)
		}
	}
}

func TestGivingUpOnAPeerIsNoCrash(t *testing.T) {
	for _, line := range []string{
		"Error creating leases: error creating storage factory: context deadline exceeded",
		`Get "https://192.0.2.1:6443/api": dial tcp 192.0.2.1:6443: connect: connection refused`,
		"dial unix /run/containerd/containerd.sock: connect: no such file or directory",
		"discovery failed: cannot fetch cluster info from peer urls",
		"Cannot connect to the Docker daemon at unix:///var/run/docker.sock",
	} {
		if got := NewCrash(3, 1, []string{line, "exiting"}); got != (Crash{}) {
			t.Errorf("NewCrash(%q) = %+v; want none", line, got)
		}
	}
}
