package podnetwork_test

import (
	"net/netip"
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// runFlannel gives a machine a flannel container that started long ago. It returns the number of times that the
// container is stopped.
func runFlannel(m *hosttest.Machine) *int {
	m.SetRuntime(&hosttest.Runtime{
		Pods:       []*cri.PodSandbox{resourcetest.Sandbox("flannel", "kube-flannel", "kube-flannel-ds-x")},
		Containers: []*cri.Container{resourcetest.RunningContainer("c1", "flannel")}})
	stops := 0
	m.Before = func(op string) error {
		if strings.HasPrefix(op, "stop container ") {
			stops++
		}
		return nil
	}
	return &stops
}

func TestFlannelAddress(t *testing.T) {
	node := func(annotations string) string {
		return "{apiVersion: v1, kind: Node, metadata: {name: m1, annotations: {" +
			strings.ReplaceAll(annotations, "/", "flannel.alpha.coreos.com/") + "}}}"
	}

	for _, c := range []struct {
		name, address, annotations string
		changes, stops             int
	}{
		{"flannel has not started", "fd00::1", "", 1, 0},
		{"flannel chose this address", "fd00::1", `/public-ipv6: "fd00::1"`, 1, 0},
		{"flannel chose another address", "fd00::1", `/public-ipv6: "fd00::99"`, 2, 1},
		{"behind NAT", "fd00::1", `/public-ipv6: "fd00::99", /public-ipv6-overwrite: "fd00::99"`, 1, 0},
		{"IPv6 first", "10.0.0.1", `/node-public-ip: 10.0.0.1, /public-ip: 10.0.0.1, /public-ipv6: "fd00::1"`, 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, m, env, api := kubeapitest.StartJoined(t, nil)
			a.Put(node(c.annotations))
			stops := runFlannel(m)
			env.Progress = func(string) {
				if *stops > 0 {
					a.Put(node(`/node-public-ipv6: "fd00::1", /public-ipv6: "fd00::1"`))
				}
			}

			f := podnetwork.FlannelAddress{Node: "m1", API: api, Address: netip.MustParseAddr(c.address)}
			o, err := f.Observe(t.Context(), env)
			if got := f.Diff(o); err != nil || len(got) != c.changes {
				t.Fatalf("got %v, %v; want %d changes", got, err, c.changes)
			}
			if resourcetest.Settled(t, f, env); *stops != c.stops {
				t.Errorf("flannel was stopped %d times; want %d", *stops, c.stops)
			}
		})
	}
}

// Without an answer from the API, only a joining node has a change.
func TestFlannelAddressWithoutAPI(t *testing.T) {
	env := hosttest.New("m1", nil).Env(nil)
	for _, joining := range []bool{false, true} {
		f := podnetwork.FlannelAddress{Node: "m1", Address: netip.MustParseAddr("fd00::1"), Joining: joining}
		if o, err := f.Observe(t.Context(), env); err != nil || (len(f.Diff(o)) > 0) != joining {
			t.Errorf("joining = %t: got %v, %v", joining, f.Diff(o), err)
		}
	}
}

func TestRouteCountsLost(t *testing.T) {
	for _, c := range []struct {
		name   string
		counts podnetwork.RouteCounts
		peers  int
		want   bool
	}{
		{"only node", podnetwork.RouteCounts{{}}, 0, false},
		{"flannel is starting", nil, 2, false},
		{"complete", podnetwork.RouteCounts{{Direct: 2, Tunneled: 5}}, 7, false},
		{"direct routing is being turned on", podnetwork.RouteCounts{{Tunneled: 2}}, 2, false},
		{"a Node was deleted", podnetwork.RouteCounts{{Direct: 1}}, 2, false},
		{"lost", podnetwork.RouteCounts{{Tunneled: 5}}, 7, true},
		{"lost before another node joined", podnetwork.RouteCounts{{Direct: 1}}, 3, true},
		{"lost in one family", podnetwork.RouteCounts{{Direct: 1}, {}}, 1, true},
	} {
		if got := c.counts.Lost(c.peers); got != c.want {
			t.Errorf("%s: %+v.Lost(%d) = %t; want %t", c.name, c.counts, c.peers, got, c.want)
		}
	}
}

func TestFlannelRoutes(t *testing.T) {
	m := hosttest.New("m1", nil)
	env := m.Env(nil)
	f := podnetwork.FlannelRoutes{Ranges: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}, Peers: 1}
	if o, err := f.Observe(t.Context(), env); err != nil || o.State != resource.Present {
		t.Errorf("while flannel is not running, got %v, %v", o, err)
	}
	stops := runFlannel(m)
	env.Progress = func(string) { m.SetRoutes(netip.MustParsePrefix("10.244.1.0/24")) }
	if resourcetest.Settled(t, f, env); *stops != 1 {
		t.Errorf("flannel was stopped %d times; want once", *stops)
	}
}
