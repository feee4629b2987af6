package main

import (
	"io"
	"maps"
	"net/netip"
	"strings"
	"testing"
)

func routesOf(pairs ...string) routes {
	r := routes{}
	for _, pair := range pairs {
		to, via, _ := strings.Cut(pair, " via ")
		r[netip.MustParsePrefix(to)] = netip.MustParseAddr(via)
	}
	return r
}

func TestChanges(t *testing.T) {
	const (
		same, gone, added = "10.0.1.0/26 via 192.0.2.1", "10.0.2.0/26 via 192.0.2.2", "10.0.3.0/26 via 192.0.2.3"
		before, after     = "10.0.4.0/26 via 192.0.2.4", "10.0.4.0/26 via 192.0.2.5"
	)
	for complete, removed := range map[bool]routes{true: routesOf(gone), false: nil} {
		set, remove := changes(routesOf(same, gone, before), routesOf(same, added, after), complete)
		if !maps.Equal(set, routesOf(added, after)) || !maps.Equal(remove, removed) {
			t.Errorf("complete %t: sets %v, removes %v", complete, set, remove)
		}
	}
}

// Replies of BIRD 1.6.8, shortened.
const (
	greeting   = "0001 BIRD 1.6.8 ready.\n"
	status     = "1000-BIRD 1.6.8\n1011-Router ID is 198.18.1.2\n"
	running    = status + "0013 Daemon is up and running\n"
	stopping   = status + "0013 Shutdown in progress\n"
	recovering = status + "0024-Graceful restart recovery in progress\n   Waiting for 1 protocols to recover\n" +
		"0013 Daemon is up and running\n"
	listed = "1007-198.19.3.0/26      via 198.18.1.1 on eth0 [Mesh_198_18_2_2 09:00:00 from 198.18.2.2] * (100/?) [i]\n" +
		"1008-\tType: BGP unicast univ\n1012-\tBGP.origin: IGP\n \tBGP.as_path: \n \tBGP.next_hop: 198.18.2.2\n" +
		"1007-198.19.2.0/26      via 198.18.1.3 on eth0 [Mesh_198_18_1_3 09:00:00] * (100/0) [i]\n" +
		"1008-\tType: BGP unicast univ\n1012-\tBGP.origin: IGP\n \tBGP.as_path: \n \tBGP.next_hop: 198.18.1.3\n"
	end = "0000 \n"
)

func TestQuery(t *testing.T) {
	both := routesOf("198.19.3.0/26 via 198.18.2.2", "198.19.2.0/26 via 198.18.1.3")
	for _, c := range []struct {
		name, replies string
		want          routes
		complete      bool
		fails         string
	}{
		{"routes", running + listed + end + running, both, true, ""},
		{"none", running + end + running, nil, true, ""},
		{"graceful restart ends meanwhile", recovering + listed + end + running, both, false, ""},
		{"shutdown begins meanwhile", running + end + stopping, nil, false, ""},
		{"killed meanwhile", running + listed, nil, false, "unexpected EOF"},
		{"no such filter", running + "9001 No such filter.\n" + running, nil, false, "No such filter"},
		{"another format", running + "1007-Table master4:\n" + end + running, nil, false, "unexpected line"},
	} {
		got, complete, err := query(io.Discard, strings.NewReader(greeting+c.replies))
		if c.fails != "" {
			if err == nil || !strings.Contains(err.Error(), c.fails) {
				t.Errorf("%s: error %v, expected %q", c.name, err, c.fails)
			}
		} else if err != nil || complete != c.complete || !maps.Equal(got, c.want) {
			t.Errorf("%s: %v, complete %t, %v", c.name, got, complete, err)
		}
	}
}
