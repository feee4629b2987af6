package gather

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
)

// crio determines whether the host has the bundled CRI-O, an external one or none, given the state of its unit.
func (g *gatherer) crio(unit resource.UnitState) facts.CRIO {
	if unit.Load != "loaded" {
		return facts.CRIO{}
	}

	// The bundled CRI-O is recognized by a configuration that Kubewright wrote, or by the bundle's crio-import.
	_, ownConfig := container.RootIn(g.content(crio.ConfigPath))
	if ownConfig || g.exists("/usr/local/bin/crio-import") {
		return facts.CRIO{Bundled: true}
	}

	external, err := crio.Describe(g.ctx, g.env.CRI, facts.RuntimeNamed(v1alpha1.CRIO))
	if err != nil {
		external.Unreachable = err.Error()
	}
	external.External = true
	external.Skopeo = g.hasProgram(crio.Skopeo)
	return external
}
