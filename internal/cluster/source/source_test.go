package source

import "testing"

func TestAllows(t *testing.T) {
	a := Addresses{"e1": parse("10.0.0.1", "::ffff:10.0.0.2", "fd00::1")}
	for remote, want := range map[string]bool{"10.0.0.1:1": true, "[::ffff:10.0.0.1]:1": true, "10.0.0.2:1": true,
		"[fd00::1%eth0]:1": true, "10.0.0.3:1": false, "[::10.0.0.1]:1": false, "@": false} {
		if got := a.Allows("e1", remote); got != want {
			t.Errorf("%s: allowed %v; want %v", remote, got, want)
		}
	}
}
