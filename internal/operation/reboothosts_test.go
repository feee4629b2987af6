package operation

import (
	"maps"
	"net/netip"
	"testing"

	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func TestRebootFindsJumpHosts(t *testing.T) {
	at := func(host string, port int) ssh.Endpoint { return ssh.Endpoint{Host: host, Port: port} }
	gateway := []netip.Addr{netip.MustParseAddr("192.0.2.9")}
	got := jumpHosts(map[string][]ssh.Endpoint{
		"cp1": {at("192.0.2.1", 2201)},
		"cp2": {at("192.0.2.1", 2202)}, // another machine behind the same NAT
		"cp3": {at("10.0.0.3", 22), at("gateway.example", 22)},
		"w1":  {at("10.0.0.4", 22), at("192.0.2.1", 2201)},
		"w2":  {at("10.0.0.5", 22), at("gateway.example", 22)},
	}, map[string][]netip.Addr{"gateway.example": gateway}, map[string]facts.Host{"cp3": {Addresses: gateway}})
	want := map[string]string{"cp1": "is the SSH jump host of w1", "cp3": "is the SSH jump host of w2"}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRebootFindsTheWorkstation(t *testing.T) {
	for _, c := range []struct {
		host facts.Host
		want bool
	}{
		{facts.Host{BootID: "ours-7", Hostname: "cp1"}, true}, // the command may run in a container on the host
		{facts.Host{BootID: "other-7", Hostname: "desk"}, false},
		{facts.Host{BootID: "ours-9", Hostname: "cp1", Container: true}, false},
		{facts.Host{BootID: "ours-9", Hostname: "desk", Container: true}, true},
	} {
		if got := isWorkstation(c.host, "ours", "desk"); got != c.want {
			t.Errorf("%s on %s: got %t", c.host.BootID, c.host.Hostname, got)
		}
	}
}
