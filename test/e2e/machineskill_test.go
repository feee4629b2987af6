package e2e

import (
	"path/filepath"
	"testing"
)

// testKillIsSilent checks that a peer learns nothing of a power failure. Failover is much easier if it does.
func testKillIsSilent(t *testing.T, f fixture) {
	m2 := f.address(t, "m2")
	f.on(t, "m1", "exec 3<>/dev/tcp/"+m2+"/22 && read banner <&3 && setsid -f sleep 600 </dev/null &>/dev/null")
	f.machines(t, "kill", "m2")
	if f.on(t, "m1", "ss -Htn state established dst "+m2) == "" {
		t.Errorf("m2 closed its connection when it lost power:\n%s", f.on(t, "m1", "ss -tan dst "+m2))
	}
	f.machines(t, "kill", "m2") // it is already off
	f.machines(t, "start", "m2")
}

// testInterruptedKill starts a machine that "kill" has disconnected but not powered off.
func testInterruptedKill(t *testing.T, f fixture) {
	network := "--net=" + filepath.Join(filepath.Dir(f.SSHConfig()), "network")
	must(t, "nsenter", network, "ip", "link", "set", "m1", "down") // the bridge's ports count from 0
	if f.reaches(t, "m1", f.address(t, "m2")) {
		t.Fatal("m2 is still connected")
	}
	f.machines(t, "start", "m2")
	noError(t, f.answers("m2"))
}
