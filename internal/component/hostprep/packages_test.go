package hostprep

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/ospackage"
)

func TestPackagesAndTheirSources(t *testing.T) {
	const mixed = "packages: [xfsprogs], packageManagers: {apt: {packages: [nfs-common]}, dnf: {packages: [nfs-utils]}}"
	debian, rhel := server("10.0.0.11"), rocky("10.0.0.11")
	trixie := debian
	trixie.OS.Version = "13"
	upgraded := trixie
	upgraded.Brought = []string{"xfsprogs"}
	for _, c := range []struct {
		name             string
		host             facts.Host
		file, want, says string
		blocks           bool
	}{
		{"Debian package names on Rocky", rhel, "packages: [nfs-common]", "", "nfs-common", false},
		{"no source on Debian 13", trixie, "packages: [nfs-common]", "", "packageManagers.apt.source", false},
		{"installed packages are kept", upgraded, "packages: [xfsprogs]", "apt [xfsprogs] bundle", "", false},
		{"mixed, Rocky", rhel, mixed, "dnf [nfs-utils xfsprogs] host", "installed: chrony, conntrack", false},
		{"mixed, Debian 13", trixie, mixed, "apt [nfs-common xfsprogs] host", "", false},
		{"mixed, Debian 12", debian, mixed, "apt [nfs-common xfsprogs] bundle", "not in the bundle: nfs-common", true},
		{"a component's package", debian, "packages: [chrony, htop], packageManagers: {apt: {source: host}}",
			"apt [htop] host", "", false},
		{"only the bundle", trixie, "packageManagers: {apt: {packages: [htop], source: bundle}}", "", "htop", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			in := component.Context{Cluster: load(t, "hostPreparation: {"+c.file+"}\n"),
Bundle: bundle.NewSet(testBundle()),
				Hosts: map[string]facts.Host{"cp1": c.host}, All: others()}
			got, says, blocks := "", "", false
			for _, r := range packages(in, in.Cluster.Hosts[0], c.host) {
				p := r.(ospackage.Packages)
				got = fmt.Sprintf("%s %s %s", p.ID().Name, p.Requested,
					map[bool]string{true: "bundle", false: "host"}[p.Source == nil])
			}
			for _, f := range unavailable(in, in.Cluster.Hosts[0], c.host) {
				says, blocks = says+f.Message+f.Remedy, blocks || f.Blocks
			}
			if got != c.want || !strings.Contains(says, c.says) || blocks != c.blocks {
				t.Errorf("got packages %q; blocks: %t; findings: %s", got, blocks, says)
			}
		})
	}
}
