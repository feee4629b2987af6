package kubelet

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestSettingsThatDependOnTheVersion(t *testing.T) {
	const docker, ownCRIO = "{name: docker}", "{name: cri-o, crio: {external: true}}"
	for _, c := range []struct {
		version, runtime   string
		hasDriver, hasGate bool
	}{
		{version: "v1.35.12", runtime: docker},
		{version: "v1.36.8", runtime: docker, hasGate: true},
		{version: "v1.37.3", runtime: docker, hasGate: true},
		{version: "v1.37.3", runtime: "{name: containerd}"},
		{version: "v1.37.3", runtime: ownCRIO, hasDriver: true},
		{version: "v1.38.0-rc.0", runtime: docker},
		{version: "v1.38.0", runtime: "{name: containerd}"},
		{version: "v1.38.0", runtime: "{name: cri-o}"},
		{version: "v1.38.0", runtime: ownCRIO, hasDriver: true},
	} {
		model := load(t, hosts, "runtime: "+c.runtime+"\n")
		in := input(model, "a", nil)
		in.Bundle = bundle.NewSet(clustertest.EverythingOf(c.version))
		content, err := configuration(in, model.Hosts[0], facts.Host{})
		if err != nil {
			t.Fatal(err)
		}

		hasDriver := strings.Contains(content, "cgroupDriver")
		hasGate := strings.Contains(content, "ExtendWebSocketsToKubelet")
		if hasDriver != c.hasDriver || hasGate != c.hasGate {
			t.Errorf("%s with the runtime %s: cgroupDriver is set: %t, the gate: %t; want %t, %t", c.version, c.runtime,
				hasDriver, hasGate, c.hasDriver, c.hasGate)
		}
	}
}
