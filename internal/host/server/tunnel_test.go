package server

import (
	"net"
	"testing"
)

func TestTunnelTargetMustBeThisHost(t *testing.T) {
	own := []net.Addr{&net.IPNet{IP: net.ParseIP("192.0.2.11"), Mask: net.CIDRMask(24, 32)}}
	for target, want := range map[string]bool{
		"127.0.0.1:1": true, "[::1]:1": true, "192.0.2.11:6443": true,
		"192.0.2.12:6443": false, "localhost:1": false, ":1": false, "127.0.0.1": false,
	} {
		if got := isLocal(target, own); got != want {
			t.Errorf("isLocal(%q) = %t", target, got)
		}
	}
}
