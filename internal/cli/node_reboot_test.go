package cli

import (
	"maps"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func TestRebootFlags(t *testing.T) {
	for _, c := range []struct {
		flags  rebootFlags
		names  []string
		hasRun bool
		want   string
	}{
		{flags: rebootFlags{}, want: "exactly one"},
		{flags: rebootFlags{all: true}, names: []string{"w1"}, want: "exactly one"},
		{flags: rebootFlags{cancel: true, command: "x"}, hasRun: true, want: "--cancel"},
		{flags: rebootFlags{all: true}, hasRun: true, want: "empty"},
		{flags: rebootFlags{all: true, command: strings.Repeat("x", maxRebootCommand+1)}, hasRun: true, want: "64 KiB"},
		{flags: rebootFlags{needed: true}, want: "--timeout"},
		{flags: rebootFlags{timeout: time.Second}, names: []string{"w1"}},
	} {
		err := c.flags.validate(c.names, c.hasRun)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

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
