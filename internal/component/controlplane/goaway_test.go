package controlplane

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func TestGoaway(t *testing.T) {
	const three = hosts + "- {name: cp2, address: 10.0.0.12, roles: [control-plane]}\n" +
		"- {name: cp3, address: 10.0.0.13, roles: [control-plane]}\n"
	running := func(chance string) (f facts.Host) {
		f.Kubernetes.Manifests = map[string]string{"kube-apiserver.yaml": "kube-apiserver:v1.37.1"}
		f.Kubernetes.Settings = map[string]string{facts.GoawayChance: chance}
		return f
	}

	for _, tc := range []struct {
		name, hosts string
		found       map[string]facts.Host
		want        bool
	}{
		{"one new control plane", hosts, nil, false},
		{"one control plane from an earlier release", hosts, map[string]facts.Host{"cp1": running("0.001")}, false},
		{"three new control planes", three, nil, true},
		{"an interrupted installation", three, map[string]facts.Host{"cp1": running("0.001"), "cp2": {}}, true},
		{"before growing", three, map[string]facts.Host{"cp1": running(""), "cp2": {}, "cp3": {}}, false},
		{"after growing", three, map[string]facts.Host{"cp1": running(""), "cp2": running("0.001")}, true},
	} {
		c := load(t, tc.hosts, "")
		command := apiServerPod(c, *c.Host("cp1"), tc.found, "image").Spec.Containers[0].Command
		if got := slices.Contains(command, "--goaway-chance=0.001"); got != tc.want {
			t.Errorf("%s: the flag is set: %t, want %t", tc.name, got, tc.want)
		}
	}
}
