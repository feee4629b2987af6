package gather

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestOnlyNewHostsReportInstalledPackages(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	m.Write(t, "/usr/bin/apt-get", "", 0o755)
	m.Write(t, "/var/lib/dpkg/status", "Package: xfsprogs\nStatus: install ok installed\n\n"+
		"Package: htop\nStatus: deinstall ok config-files\n\nPackage: bash\nStatus: hold ok installed\n", 0o644)
	if err := m.Files.Mkdir("/var/lib/dpkg/updates", resource.Attributes{Mode: 0o755}); err != nil {
		t.Fatal(err)
	}

	for cluster, want := range map[string][]string{"": {"bash", "xfsprogs"}, "x": nil} {
		g := gatherer{ctx: t.Context(), env: m.Env}
		f := facts.Host{Identity: facts.Identity{Cluster: cluster}}
		g.programs(&f)
		if !slices.Equal(f.Installed, want) || g.failed != nil {
			t.Errorf("in cluster %q: got %q and %v, want %q", cluster, f.Installed, g.failed, want)
		}
	}
}
