package condition

import (
	"slices"
	"testing"
)

func TestNewClassifiesQuotedErrors(t *testing.T) {
	for text, want := range map[string]Reason{
		"etcd did not respond within 3s":                                             "",
		"write /var/lib/etcd/wal: no space left on device":                           DiskFull,
		"inotify_add_watch /sys/fs/cgroup: no space left on device":                  InotifyExhausted,
		"ErrImagePull: failed to pull image: write /x: no space left on device":      DiskFull,
		"ErrImagePull: dial tcp: lookup example.com on 10.0.0.53:53: i/o timeout":    LookupFailed,
		"x509: certificate has expired or is not yet valid: current time T is after": CertificateExpired,
		"certificate has expired or is not yet valid: current time T is before U":    ClockSkew,
		"cannot bind socket (Address already in use) for [0.0.0.0:6443]":             PortInUse,
		"dial unix /run/containerd/containerd.sock: connect: connection refused":     RuntimeDown,
		"etcdserver: request timed out | context deadline exceeded":                  EtcdTimeout,
	} {
		if got := New(Crashed, "etcd", text); got.Cause != want || !got.Is(Crashed) || (want != "" && !got.Is(want)) {
			t.Errorf("%q has the cause %q, want %q", text, got.Cause, want)
		}
	}
}

func TestKillReplacesOnlyVaguerCauses(t *testing.T) {
	for _, c := range []struct {
		logged Reason
		code   int
		want   Reason
	}{{"", 1, ""}, {"", 9, Killed}, {DeadlineExceeded, 137, Killed}, {DiskFull, 137, DiskFull}} {
		if got := (Condition{Cause: c.logged}).WithExitCode(c.code).Cause; got != c.want {
			t.Errorf("exit code %d after %q gives %q, want %q", c.code, c.logged, got, c.want)
		}
	}
}

func TestPeersAreListedOnce(t *testing.T) {
	if got := (Condition{}).WithPeers("a", "").WithPeers("b", "a").Peers(); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("got the peers %q, want a and b", got)
	}
}
