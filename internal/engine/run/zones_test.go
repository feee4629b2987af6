package run

import (
	"strings"
	"testing"
)

func TestWaitForZoneAlwaysNamesTheSameHost(t *testing.T) {
	e := &execution{hosts: map[string]*hostState{}, pacer: pacer{active: true}, groups: map[string]*group{
		"p": {failed: map[string]bool{"p1": true, "p2": true, "p3": true}},
		"q": {failed: map[string]bool{"q1": true, "q2": true}},
	}}
	for host, zone := range map[string]string{"p1": "b", "p2": "a", "p3": "a", "q1": "a", "q2": "b", "q3": "c"} {
		e.host(host).pace.Zone = zone
	}

	for range 100 { // the order of a map changes from one iteration to the next
		e.countTurns()
		const want = "p2 in zone a is not back in service"
		if got := oneZoneAtATime(e, &task{target: e.host("q3")}); !strings.HasPrefix(got, want) {
			t.Fatalf("oneZoneAtATime(q3) = %q; want %q", got, want)
		}
	}
}
