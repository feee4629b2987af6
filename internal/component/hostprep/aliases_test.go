package hostprep

import (
	"testing"

	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Aliases follow the cluster's own entries, in /etc/hosts and in cloud-init's template.
func TestHostAliases(t *testing.T) {
	c := load(t, `hostPreparation:
  hostname: false
  hostAliases: [{ip: 10.0.0.11, hostnames: [nfs.example.com, nfs]}, {ip: "2001:db8::1", hostnames: [ntp]}]
`)
	f := server("10.0.0.11")
	f.HostsTemplate = "/etc/cloud/templates/hosts.debian.tmpl"
	const want = "10.0.0.11 cp1\n10.0.0.11 api.test.internal\n10.0.0.11 nfs.example.com nfs\n2001:db8::1 ntp\n"
	blocks := hostNames(c, c.Hosts[0], f, c.Hosts[:1])
	if len(blocks) != 2 {
		t.Fatalf("got %v, want two blocks", blocks)
	}

	for _, r := range blocks {
		if b := r.(files.Block); b.Text != want {
			t.Errorf("%s has %q, want %q", b.Path, b.Text, want)
		}
	}
}
