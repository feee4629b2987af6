package podnetwork_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// agedSandbox returns a sandbox of the given age. Its name is also its ID.
func agedSandbox(namespace, name string, age int64, state cri.PodSandboxState) *cri.PodSandbox {
	return &cri.PodSandbox{Id: name, Metadata: &cri.PodSandboxMetadata{Namespace: namespace, Name: name},
		CreatedAt: 100 - age, State: state}
}

func TestPodReachReport(t *testing.T) {
	const ready, ended = cri.PodSandboxState_SANDBOX_READY, cri.PodSandboxState_SANDBOX_NOTREADY
	targets := []measure.Target{{At: netip.MustParseAddrPort("10.244.1.2:53")},
		{At: netip.MustParseAddrPort("10.96.0.10:53"), Name: "a."}}
	not := func(n ...int) (list []measure.Reached) {
		for _, i := range n {
			list = append(list, measure.Reached{Target: targets[i], Obstacle: measure.NoAnswer, Why: "no answer"})
		}
		return list
	}

	onHost := agedSandbox("kube-system", "kube-proxy", 99, ready)
	for _, c := range []struct {
		name       string
		pods       []*cri.PodSandbox
		unreached  map[string][]measure.Reached
		restricted []string
		want       string // the Pod whose result is returned
		missed     int
	}{
		{name: "no Pods"},
		{name: "only host-network Pods", pods: []*cri.PodSandbox{onHost}},
		{name: "kube-system before older Pods",
			pods: []*cri.PodSandbox{onHost, agedSandbox("shop", "web", 50, ready),
				agedSandbox("kube-system", "coredns", 10, ready)}, want: "kube-system/coredns"},
		{name: "oldest running Pod otherwise", pods: []*cri.PodSandbox{agedSandbox("shop", "new", 1, ready),
			agedSandbox("shop", "old", 50, ready), agedSandbox("shop", "dead", 60, ended)}, want: "shop/old"},
		{name: "restricted namespaces are skipped",
			pods: []*cri.PodSandbox{agedSandbox("closed", "old", 50, ready),
				agedSandbox("shop", "new", 1, ready)}, restricted: []string{"closed"}, want: "shop/new"},
		{name: "only restricted namespaces", pods: []*cri.PodSandbox{agedSandbox("closed", "old", 50, ready)},
			restricted: []string{"closed"}},
		{name: "second Pod if the first has special networking",
			pods:      []*cri.PodSandbox{agedSandbox("shop", "vpn", 50, ready), agedSandbox("shop", "web", 1, ready)},
			unreached: map[string][]measure.Reached{"/netns/vpn": not(0, 1)}, want: "shop/web"},
		{name: "the Pod that reaches more targets", pods: []*cri.PodSandbox{agedSandbox("shop", "a", 50, ready),
			agedSandbox("shop", "b", 40, ready), agedSandbox("shop", "c", 30, ready)},
			unreached: map[string][]measure.Reached{"/netns/a": not(0),
				"/netns/b": not(0, 1)}, want: "shop/a", missed: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := hosttest.New("w1", nil)
			networks := map[string]string{}
			for _, p := range c.pods {
				if p != onHost {
					networks[p.GetId()] = "/netns/" + p.GetId()
				}
			}

			m.SetRuntime(&hosttest.Runtime{Pods: c.pods, Networks: networks})
			m.SetMeasured(hosttest.Measured{Unreached: c.unreached})
			got, err := podnetwork.PodReachReport{Restricted: c.restricted,
				Targets: targets}.Look(t.Context(), m.Env(nil))
			missed := 0
			for _, r := range got.Reached {
				if r.Obstacle != "" {
					missed++
				}
			}

			if name := strings.Trim(got.Namespace+"/"+got.Pod, "/"); err != nil ||
				name != c.want ||
				missed != c.missed ||
				(c.want != "" && len(got.Reached) != len(targets)) {
				t.Errorf("got %+v, %v; want %q with %d unreached targets", got, err, c.want, c.missed)
			}
		})
	}

	m := hosttest.New("w1", nil)
	r := podnetwork.PodReachReport{Targets: targets}
	if _, err := r.Look(t.Context(), m.Env(nil)); err == nil {
		t.Error("Look succeeded without a container runtime")
	}

	m.SetRuntime(&hosttest.Runtime{Pods: []*cri.PodSandbox{agedSandbox("shop", "web", 1, ready)},
		Networks: map[string]string{"web": "/gone"}})
	m.SetMeasured(hosttest.Measured{Err: errors.New("no such file")})
	if _, err := r.Look(t.Context(), m.Env(nil)); err == nil || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("with no accessible network namespace: %v", err)
	}
}

// A control plane node often runs no Pod on the Pod network.
func TestPodReachReportFromHost(t *testing.T) {
	target := measure.Target{At: netip.MustParseAddrPort("10.244.1.2:53")}
	m := hosttest.New("cp1", nil)
	m.SetRuntime(&hosttest.Runtime{})
	m.SetMeasured(hosttest.Measured{
		Unreached: map[string][]measure.Reached{"": {{Target: target, Obstacle: measure.Rejected}}}})
	got, err := podnetwork.PodReachReport{HostTargets: []measure.Target{target}}.Look(t.Context(), m.Env(nil))
	if err != nil || len(got.HostReached) != 1 || got.HostReached[0].Obstacle != measure.Rejected {
		t.Errorf("Look() = %+v, %v; want the host's connection to %s to be rejected", got, err, target.At)
	}
}
