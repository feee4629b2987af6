package upgrade_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// bundleWith returns a bundle with components such as "etcd=v3.7.4". A "*" suffix marks an untested version.
func bundleWith(kubernetes, components string) *bundle.Bundle {
	b := &bundle.Bundle{Kubernetes: kubernetes, Platform: "linux/amd64", Revision: 1,
		UntestedVersions: bundle.Versions{}, Optional: []string{"calico"}}
	for entry := range strings.FieldsSeq(components) {
		entry, untested := strings.CutSuffix(entry, "*")
		name, version, _ := strings.Cut(entry, "=")
		b.Parts = append(b.Parts, bundle.Part{Component: name, Version: version})
		if untested {
			b.UntestedVersions[name] = version
		}
	}
	return b
}

// logWith returns the history of a cluster with the given components, as for bundleWith.
func logWith(components string) history.Log {
	return history.Log{Versions: bundleWith("", components).Versions()}
}

// isOnlyFinding reports whether the findings are one warning that contains want, or one blocking finding if want starts
// with "!". An empty want expects no finding.
func isOnlyFinding(findings []plan.Finding, want string) bool {
	if want == "" || len(findings) != 1 {
		return want == "" && len(findings) == 0
	}
	text, blocks := strings.CutPrefix(want, "!")
	f := findings[0]
	return f.Severity == plan.ErrorOrRisky(blocks) && strings.Contains(f.Message+f.Remedy, text)
}

func TestMismatchesAndDowngradesBlock(t *testing.T) {
	const build = `!"kubewright bundle build --kubernetes v1.37.3 --versions etcd=v3.7.5 --platform linux/amd64"`
	for _, c := range []struct{ name, file, bundle, recorded, want string }{
		{"a patch", "etcd: 3.7.5", "etcd=v3.7.5*", "etcd=v3.7.4", ""},
		{"a patch that is now tested", "etcd: v3.7.5", "etcd=v3.7.5", "etcd=v3.7.5", ""},
		{"an old bundle", "etcd: v3.7.5", "etcd=v3.7.4", "etcd=v3.7.5", build},
		{"another cluster's patch", "", "etcd=v3.7.5*", "", "!set versions.etcd: v3.7.5"},
		{"another cluster's newer patch", "etcd: v3.7.5", "etcd=v3.7.6*", "", build},
		{"a newer tested patch", "etcd: v3.7.5", "etcd=v3.7.6", "", "!Remove versions.etcd"},
		{"a later minor version", "etcd: v3.8.0", "etcd=v3.7.4", "", "!a different minor version"},
		{"an old file and an old bundle", "", "coredns=v1.14.6 runc=v1.5.3", "coredns=v1.14.10 runc=v1.5.4",
			"!coredns from v1.14.10 to v1.14.6, runc from v1.5.4 to v1.5.3"},
		{"an older patch in the file", "runc: v1.5.4", "runc=v1.5.4*", "runc=v1.5.5", "!runc from v1.5.5 to v1.5.4"},
		{"older packages", "", "host-haproxy=2.6-1+deb12u9", "host-haproxy=2.6-1+deb12u10", "!host-haproxy from"},
		{"newer packages", "", "host-haproxy=2.6-1+deb12u10", "host-haproxy=2.6-1+deb12u9", ""},
		{"an unused optional component", "", "calico=v3.28.4", "calico=v3.28.5", ""},
		{"a damaged record", "", "runc=v1.5.3 pause=3.10", "runc=v9\x1b pause=9\x1b", ""},
	} {
		w := stateOf(runningAt(t, "v1.37.3", "versions: {"+c.file+"}\n"))
		_, got := w.CheckVersions(bundleWith("v1.37.3", c.bundle), logWith(c.recorded))
		if !isOnlyFinding(got, c.want) {
			t.Errorf("%s: got %+v, want %q", c.name, got, c.want)
		}
	}
}

func TestEtcdDowngradeNeedsNoRecord(t *testing.T) {
	w := stateOf(runningAt(t, "v1.37.3", ""))
	w.Hosts["cp2"].Kubernetes.Manifests["etcd.yaml"] = "registry.k8s.io/etcd:v3.7.5"
	versions, got := w.CheckVersions(bundleWith("v1.37.3", "etcd=v3.7.4"), history.Log{})
	if !isOnlyFinding(got, "!etcd from v3.7.5 to v3.7.4") || versions.During["etcd"] != "v3.7.5" ||
		versions.Versions["etcd"] != "v3.7.4" {
		t.Errorf("CheckVersions(etcd v3.7.4) = %+v, %+v; want v3.7.5 during, v3.7.4 after, and one finding", versions,
			got)
	}
}

func TestMismatchDoesNotBlockARestore(t *testing.T) {
	w := stateOf(runningAt(t, "v1.37.3", "versions: {runc: v1.5.4}\n"))
	w.Restoring = true
	_, got := w.CheckVersions(bundleWith("v1.37.3", "runc=v1.5.3"), history.Log{})
	if !isOnlyFinding(got, "has v1.5.3") {
		t.Errorf("got %+v, want a warning", got)
	}
}

func TestMinorUpgradeKeepsPatches(t *testing.T) {
	const patched = "etcd=v3.6.18* runc=v1.5.4*"
	for _, c := range []struct{ name, file, running, want string }{
		{"an updated file", "runc: v1.5.4", patched, ""},
		{"a patch of the next etcd only", "runc: v1.5.4, etcd: v3.7.4", patched, ""},
		{"a stale entry", "runc: v1.5.4, etcd: v3.6.18", patched, "!Remove versions.etcd"},
		{"an old bundle for the first stage", "runc: v1.5.4", "etcd=v3.6.18* runc=v1.5.3",
			"!--kubernetes v1.36.8 --versions etcd=v3.6.18,runc=v1.5.4"},
		{"an old etcd for the first stage", "runc: v1.5.4", "etcd=v3.6.17 runc=v1.5.4*", "!from v3.6.18 to v3.6.17"},
	} {
		w := stateOf(runningAt(t, "v1.36.8", "kubernetesVersion: v1.37.3\nversions: {"+c.file+"}\n"))
		w.Bundles = []*bundle.Bundle{bundleWith("v1.37.3", "etcd=v3.7.4 runc=v1.5.4*"),
			bundleWith("v1.36.8", c.running)}
		versions, got := w.CheckVersions(w.Bundles[0], logWith(patched))
		if !isOnlyFinding(got, c.want) || versions.During["etcd"] != "v3.6.18" {
			t.Errorf("%s: got %+v and %+v, want %q", c.name, got, versions, c.want)
		}
	}
}
