package hostprep

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/ospackage"
)

func TestPackagesAndTheirSources(t *testing.T) {
	const mixed = "packages: [xfsprogs], packageManagers: {apt: {packages: [nfs-common]}, dnf: {packages: [nfs-utils]}}"
	debian := server("10.0.0.11")
	rhel := rocky("10.0.0.11")
	debian.Installed, rhel.Installed = []string{"bash"}, []string{"bash"}
	trixie := debian
	trixie.OS.Version = "13"
	existing := trixie
	existing.Identity.Cluster = "x"
	existing.Installed = nil
	prepared := trixie
	prepared.Installed = []string{"bash", "nfs-common"}

	upgraded := trixie
	upgraded.Brought = []string{"xfsprogs"}
	for _, c := range []struct {
		name             string
		host             facts.Host
		file, want, says string
		blocks           bool
	}{
		{"Debian package names on Rocky", rhel, "packages: [nfs-common]", "", "no source supplies", true},
		{"no source on Debian 13", trixie, "packages: [nfs-common]", "", "packageManagers.apt.source", true},
		{"no source, but installed", prepared, "packages: [nfs-common]", "", "", false},
		{"one of two is installed", prepared, "packages: [htop, nfs-common]", "", "supplies: htop. The", true},
		{"no source on an existing host", existing, "packages: [nfs-common]", "", "nfs-common", false},
		{"installed packages are kept", upgraded, "packages: [xfsprogs]", "apt [xfsprogs] bundle", "", false},
		{"mixed, Rocky", rhel, mixed, "dnf [nfs-utils xfsprogs] host", "installed: chrony, conntrack", false},
		{"mixed, Debian 13", trixie, mixed, "apt [nfs-common xfsprogs] host", "", false},
		{"mixed, Debian 12", debian, mixed, "apt [nfs-common xfsprogs] bundle", "not in the bundle: nfs-common", true},
		{"a component's package", debian, "packages: [chrony, htop], packageManagers: {apt: {source: host}}",
			"apt [htop] host", "", false},
		{"only the bundle", trixie, "packageManagers: {apt: {packages: [htop], source: bundle}}", "", "htop", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			in := component.Context{Cluster: load(t, "hostPreparation: {"+c.file+"}\n"),
				Bundle: bundle.NewSet(testBundle()),
				Hosts:  map[string]facts.Host{"cp1": c.host}, All: others()}
			got := ""
			says := ""
			blocks := false
			for _, r := range packages(in, in.Cluster.Hosts[0], c.host) {
				p := r.(ospackage.Packages)
				got = fmt.Sprintf("%s %s %s", p.ID().Name, p.Requested,
					map[bool]string{true: "bundle", false: "host"}[p.Source == nil])
			}

			for _, f := range unavailable(in, in.Cluster.Hosts[0], c.host) {
				says = says + f.Message + f.Remedy
				blocks = blocks || f.Blocks()
			}

			if got != c.want || !strings.Contains(says, c.says) || blocks != c.blocks {
				t.Errorf("got packages %q; blocks: %t; findings: %s", got, blocks, says)
			}
		})
	}
}

func TestBundleWithoutRepository(t *testing.T) {
	b := testBundle()
	host := server("10.0.0.11")
	host.Installed = []string{"bash"}
	b.Parts = slices.DeleteFunc(b.Parts, func(p bundle.Part) bool { return p.Kind == bundle.Packages })
	for file, want := range map[string]bool{
		"":                     false,
		"packages: [xfsprogs]": true,
		"packages: [xfsprogs], packageManagers: {apt: {source: host}}": false,
	} {
		_, findings := Steps(component.Context{Cluster: load(t, "hostPreparation: {"+file+"}\n"),
			Bundle: bundle.NewSet(b),
			Hosts:  map[string]facts.Host{"cp1": host}, All: others()})
		if slices.ContainsFunc(findings, plan.Finding.Blocks) != want {
			t.Errorf("Steps() with %q found %+v; want a blocker: %t", file, findings, want)
		}
	}
}
