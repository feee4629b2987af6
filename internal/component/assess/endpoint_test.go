package assess_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const external = "{kind: external, address: 10.0.0.10}"

func TestAskersOfAnEndpoint(t *testing.T) {
	plane := facts.Host{Kubernetes: facts.Kubernetes{API: true}}
	joined := facts.Host{Kubernetes: facts.Kubernetes{Joined: true}}
	unclaimed := plane
	plane.Identity.Cluster = "id"
	claimed := plane
	claimed.Kubernetes.Adoption = facts.AdoptionClaimed

	all := map[string]facts.Host{"cp1": plane, "cp2": plane, "cp3": plane, "w1": joined, "w2": joined}
	for _, c := range []struct {
		name, endpoint string
		hosts          map[string]facts.Host
		want           []string
	}{
		{"default endpoint", "{}", all, nil},
		{"workers use it", external, all, []string{"w1", "w2"}},
		{"only users use it", "{kind: external, address: 10.0.0.10, local: true}", all, []string{"cp1"}},
		{"one worker has not joined", external, map[string]facts.Host{"cp2": plane, "w1": {}, "w2": joined},
			[]string{"w2"}},
		{"no worker has joined", external, map[string]facts.Host{"cp2": plane, "cp3": plane}, []string{"cp2"}},
		{"no API server is ready", external, map[string]facts.Host{"cp1": {}, "w1": joined}, nil},
		{"before an adoption", external, map[string]facts.Host{"cp1": unclaimed, "w1": joined}, nil},
		{"during an adoption", external, map[string]facts.Host{"cp1": claimed, "w1": joined}, nil},
		{"there is no cluster yet", external, nil, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := assess.EndpointProbers(clustertest.Addressed(t, "endpoint: "+c.endpoint), c.hosts)
			if !slices.Equal(got, c.want) {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}

func TestUnreachableEndpoint(t *testing.T) {
	c := clustertest.Addressed(t, "endpoint: "+external)
	if list := assess.UnreachableEndpoint(c, []string{"w1", "w2"}, nil); list != nil {
		t.Errorf("well: %v", list)
	}
	list := assess.UnreachableEndpoint(c, []string{"w1", "w2"},
		map[string]string{"w2": "10.0.0.10:6443: connection refused"})
	const want = "none of the cluster's API servers responds at the endpoint 10.0.0.10:6443 (probed from w2): " +
		"connection refused"
	if len(list) != 1 || list[0].Severity != plan.Risky || list[0].Message != want ||
		!strings.Contains(list[0].Remedy, "kubewright endpoint config") {
		t.Errorf("unreachable from one host: got %+v", list)
	}
}
