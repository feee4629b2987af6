package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/ospackage"
)

// withoutHostImages removes the host images from a bundle. Bundles of the first release had none.
func withoutHostImages(b *bundle.Bundle) *bundle.Bundle {
	b.Parts = slices.DeleteFunc(b.Parts,
		func(p bundle.Part) bool { return strings.HasPrefix(p.ShortName(), bundle.HostImagePrefix) })
	return b
}

func TestWhereProgramsComeFrom(t *testing.T) {
	const images = "chrony haproxy keepalived tools"
	brought := []string{"apparmor", "haproxy", "iptables", "keepalived", "libip6tc2"}
	for name, c := range map[string]struct {
		bundle                 *bundle.Bundle
		is                     func(*facts.Host)
		images, packages, says string
	}{
		"a fresh host": {bundle: clustertest.Everything(), images: images},
		"an older bundle": {bundle: withoutHostImages(clustertest.Everything()),
			packages: "ca-certificates chrony conntrack " +
				"e2fsprogs ethtool haproxy iproute2 iptables keepalived kmod mount nftables procps util-linux"},
		"units still run packages": {bundle: clustertest.Everything(), images: images,
			packages: "haproxy iptables keepalived",
			is:       func(f *facts.Host) { f.Brought, f.EndpointServices.Packaged = brought, true }},
		"units already run images": {bundle: clustertest.Everything(), images: images, packages: "apparmor iptables",
			is: func(f *facts.Host) { f.Brought, f.AppArmor = brought, true }},
		"another distribution": {bundle: clustertest.Everything(), images: images, is: func(f *facts.Host) {
			f.OS = facts.OS{ID: "rocky"}
			f.Packages = ""
			f.Lacks = []string{facts.Nft, facts.AppArmorParser}
		}},
		"a stripped Debian 12": {bundle: clustertest.Everything(), images: images, packages: "apparmor",
			is: func(f *facts.Host) { f.AppArmor, f.Lacks = true, []string{facts.AppArmorParser, facts.HAProxy} }},
		"a stripped Debian 13": {bundle: clustertest.Everything(), images: images,
			says: "the host lacks /sbin/apparmor_parser, so AppArmor does not confine containers",
			is: func(f *facts.Host) {
				f.OS.Version = "13"
				f.AppArmor = true
				f.Lacks = []string{facts.AppArmorParser}
			}},
	} {
		t.Run(name, func(t *testing.T) {
			w := alltest.Recorded{File: clustertest.PlanesFile + "endpoint: {kind: keepalived, address: 10.0.0.100}\n" +
				"timeSync: {mode: chrony}\n"}.Input(t)
			if f := w.Hosts["cp1"]; c.is != nil {
				c.is(&f)
				w.Hosts["cp1"] = f
			}

			steps, findings := all.Standard(c.bundle)(w)
			var images, packages, says []string
			for _, s := range steps {
				for _, r := range s.Resources {
					if i, is := r.(files.HostImage); is && s.Host == "cp1" {
						images = append(images, i.Name)
					} else if p, is := r.(ospackage.Packages); is && s.Host == "cp1" {
						packages = append(packages, p.Names...)
					}
				}
			}

			for _, f := range findings {
				if f.Host == "cp1" {
					says = append(says, f.Message)
				}
			}

			slices.Sort(images)
			got := [3]string{strings.Join(images, " "), strings.Join(packages, " "), strings.Join(says, " ")}
			if want := [3]string{c.images, c.packages, c.says}; got != want {
				t.Errorf("images, packages and findings are\n%q, want\n%q", got, want)
			}
		})
	}
}

// The plan must be blocked if an older bundle has no load balancer for the host's distribution. Otherwise the load
// balancer's unit would be restarted with a binary that does not exist.
func TestOlderBundleOnAnotherDistribution(t *testing.T) {
	w := alltest.InputFor(t, clustertest.PlanesFile+clustertest.WorkerFile, func(_ string, f *facts.Host) {
		f.OS.Version = "13"
		f.Lacks = []string{facts.HAProxy, facts.Keepalived}
	})
	_, findings := all.Standard(withoutHostImages(clustertest.Everything()))(w)
	if got := clustertest.Blocking(findings); len(got) != 1 || !strings.Contains(got[0], facts.HAProxy) {
		t.Errorf("blockers are %q", got)
	}
}
