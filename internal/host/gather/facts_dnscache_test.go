package gather

import (
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestDNSCacheInUse(t *testing.T) {
	const cache, other = "169.254.20.10", "169.254.20.100"
	running := &hosttest.Runtime{Pods: []*cri.PodSandbox{{Id: "a", State: cri.PodSandboxState_SANDBOX_READY}}}
	ended := &hosttest.Runtime{Pods: []*cri.PodSandbox{{Id: "a", State: cri.PodSandboxState_SANDBOX_NOTREADY}}}
	for _, c := range []struct {
		name, kubelet, pod string
		runtime            *hosttest.Runtime
		want               bool
	}{
		{"nobody", other, other, running, false},
		{"the kubelet", cache, other, running, true},
		{"a Pod", other, cache, running, true},
		{"a Pod that ended", other, cache, ended, false},
		{"the runtime is down", other, other, nil, true},
	} {
		m := hosttest.New("m", nil)
		if c.runtime != nil {
			m.SetRuntime(c.runtime)
		}
		g := gatherer{ctx: t.Context(), env: m.Env(nil)}
		for path, text := range map[string]string{
			facts.UnitDir + "/" + facts.DNSCacheAddressUnit + cache + ".service": "",
			"/var/lib/kubelet/config.yaml":                                       "clusterDNS:\n- " + c.kubelet,
			"/data/io.containerd.grpc.v1.cri/sandboxes/a/resolv.conf":            "nameserver " + c.pod,
		} {
			if err := g.env.Files.Write(path, resource.Attributes{Mode: 0o644}, strings.NewReader(text)); err != nil {
				t.Fatal(err)
			}
		}

		if got := g.dnsCache(facts.Kubernetes{RuntimeRoot: "/data"}); len(got) != 1 || got[0].InUse != c.want {
			t.Errorf("%s: %v; want in use: %t", c.name, got, c.want)
		}
	}
}
