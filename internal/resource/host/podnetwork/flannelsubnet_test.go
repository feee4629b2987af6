package podnetwork_test

import (
	"slices"
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

var m1 = kube.NodeRef("m1")

func TestFlannelSubnet(t *testing.T) {
	const (
		file  = "/run/flannel/subnet.env"
		ofOld = "FLANNEL_NETWORK=10.244.0.0/16\nFLANNEL_SUBNET=10.244.1.1/24\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=true\n"
		why   = " (flannel is restarted: the node was registered again while flannel was running, so other nodes " +
			"have no route to its Pods)"
	)
	const annotations = `name: m1, annotations: {flannel.alpha.coreos.com/kube-subnet-manager: "true"}`
	told := strings.Replace(reregistered, "name: m1", annotations, 1)
	a, m, env, api := kubeapitest.StartJoined(t, nil)
	write := func(text string) {
		t.Helper()
		if err := env.Files.Write(file, resource.Attributes{Mode: 0o644}, strings.NewReader(text)); err != nil {
			t.Fatal(err)
		}
	}
	f := podnetwork.FlannelSubnet{Node: "m1", API: api}
	ofNew := strings.Replace(ofOld, "10.244.1.1", "10.244.5.1", 1)
	for _, c := range []struct{ name, file, node, want string }{
		{"flannel has not started yet", "", reregistered, ""},
		{"up to date", ofNew, told, ""},
		{"no node", ofOld, "", ""},
		{"registered again", ofOld, reregistered, "Pod CIDR that flannel announces: 10.244.1.0/24 → 10.244.5.0/24" + why},
		{"registered again with the same CIDR", ofNew, reregistered, "Pod CIDR that flannel announces" + why},
		{"CIDR changed while flannel was running", ofOld, told, "Pod CIDR that flannel announces: 10.244.1.0/24 → 10.244.5.0/24" + why},
		{"without a Pod CIDR yet", ofOld, withoutRange, "Pod CIDR that flannel announces" + why},
	} {
		a.Remove(m1)
		if c.node != "" {
			a.Put(c.node)
		}
		if err := env.Files.Remove(file); err != nil {
			t.Fatal(err)
		}

		if c.file != "" {
			write(c.file)
		}
		o, err := f.Observe(t.Context(), env)
		if got := resourcetest.FormatChanges(f.Diff(o)); err != nil || got != c.want {
			t.Errorf("%s: error %v, got %q, want %q", c.name, err, got, c.want)
		}
	}

	// Apply stops flannel, which announces the new CIDR after the kubelet restarts it.
	a.Put(reregistered)
	write(ofOld)
	m.SetRuntime(&hosttest.Runtime{Pods: []*cri.PodSandbox{
		resourcetest.Sandbox("flannel", "kube-flannel", "kube-flannel-ds-x"),
		resourcetest.Sandbox("other", "default", "other"),
	}, Containers: []*cri.Container{resourcetest.RunningContainer("c1", "flannel"),
		resourcetest.RunningContainer("c2", "other")}})
	var stopped []string
	m.Before = func(op string) error {
		if id, ok := strings.CutPrefix(op, "stop container "); ok {
			stopped = append(stopped, id)
		}
		return nil
	}
	env.Progress = func(string) {
		a.Put(told)
		write(ofNew)
	}
	resourcetest.Settled(t, f, env)
	if !slices.Equal(stopped, []string{"c1"}) {
		t.Errorf("stopped containers = %q; want only flannel's", stopped)
	}
}
