package metallb

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/component/shared/addons/addonstest"
)

func TestSteps(t *testing.T) {
	steps, findings := Steps(addonstest.Input(t, addonstest.TwoWorkers+
		"addons: {loadBalancer: {addresses: [10.0.0.200, 10.0.0.208/30]}}"))
	addonstest.Golden(t, "standard", steps, findings)
}

func TestControlPlanesAnnounceIfTheyRunPods(t *testing.T) {
	const both = "- {name: cp1, address: 10.0.0.11, roles: [control-plane, worker]}\n"
	for hosts, want := range map[string]bool{
		addonstest.TwoWorkers: false, addonstest.ControlPlane: true, both: true,
		both + "- {name: w1, address: 10.0.0.21, roles: [worker]}\n": true,
	} {
		args := speakerArgs(addonstest.Input(t, hosts).Cluster)
		if slices.Contains(args, "--ignore-exclude-lb") != want {
			t.Errorf("speakerArgs() = %q; want --ignore-exclude-lb: %t, for\n%s", args, want, hosts)
		}
	}
}
