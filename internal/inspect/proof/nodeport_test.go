package proof

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// nodePortFleet grants a NodePort unless it is forbidden.
type nodePortFleet struct {
	*fakeFleet
	ranges    []string
	forbidden bool
	tried     []string
}

func (f *nodePortFleet) Exchange(ctx context.Context, host string, r resource.Report, result any) error {
	err := f.fakeFleet.Exchange(ctx, host, r, result)
	switch r := r.(type) {
	case testpod.Deploy:
		if r.NodePort && !f.forbidden {
			result.(*testpod.Started).NodePort = testpod.NodePort{Port: 31000,
				Proxy: testpod.ProxySettings{NodePortAddresses: f.ranges}}
		}
	case testpod.Connect:
		for _, at := range r.NodePorts {
			f.tried = append(f.tried, at.String())
		}
	}
	return err
}

func TestNodePortIsTriedWhereKubeProxyOpensIt(t *testing.T) {
	closed := testpod.Connected{NodePort: "refused"}
	for name, c := range map[string]struct {
		ranges             []string
		forbidden, noProxy bool
		connected          testpod.Connected
		tried, failure     string
		passes             bool
	}{
		"open":          {tried: "10.0.0.1:31000", passes: true},
		"closed":        {connected: closed, tried: "10.0.0.1:31000", failure: "cannot reach the NodePort"},
		"not covered":   {ranges: []string{"192.0.2.0/24"}, connected: closed},
		"forbidden":     {forbidden: true, connected: closed},
		"no kube-proxy": {noProxy: true, connected: closed},
		"no Service": {connected: testpod.Connected{Service: "refused"}, tried: "10.0.0.1:31000",
			failure: "cannot reach a new Service"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &nodePortFleet{fakeFleet: newFleet(faults{connected: c.connected}), ranges: c.ranges,
				forbidden: c.forbidden}
			known := f.command(t, false).tester
			known.cluster.KubeProxy.Disabled = c.noProxy

			r := NewTester(f, known.cluster, known.hosts).testService(t.Context(), site{node: "c1"}, checks(),
				&coverage{})

			if got := strings.Join(f.tried, " "); got != c.tried {
				t.Errorf("%s: tried %q, want %q", name, got, c.tried)
			}
			if v := r.Verdict(); v.Failed() != (c.failure != "") || !strings.Contains(v.Message, c.failure) {
				t.Errorf("%s: got the verdict %q, want %q", name, v.Message, c.failure)
			}
			if got := slices.Contains(r.Passed(), facts.CheckNodePort); got != c.passes {
				t.Errorf("%s: the NodePort passed: %t, want %t", name, got, c.passes)
			}
		})
	}
}
