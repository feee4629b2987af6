package all

import (
	"slices"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// outdatedComponents warns if a new cluster uses bundled software that gets no security fixes. A running cluster is not
// warned in every plan, because its choice is no longer easy to change.
func outdatedComponents(c component.Context, b *bundle.Bundle) (findings []plan.Finding) {
	if c.Running {
		return nil
	}

	used := c.Cluster.OptionalComponents()
	for _, old := range []struct{ component, name, minor, remedy string }{
		{component: "calico", name: "Calico", minor: "v3.28",
			remedy: "Set network.calico.manifest to the manifest of a current Calico release"},
		{component: "cri-o", name: "CRI-O", minor: "v1.34",
			remedy: component.Recreate(c.Bundle)},
	} {
		part := lists.First(b.Parts, func(p bundle.Part) bool { return p.Component == old.component })
		if slices.Contains(used, old.component) && semver.MajorMinor(part.Version) == old.minor {
			findings = append(findings, plan.Finding{Remedy: old.remedy, Message: "the bundled " + old.name + " " +
				part.Version + ` is outdated and gets no security fixes; "kubewright bundle scan" lists advisories`})
		}
	}
	return findings
}
