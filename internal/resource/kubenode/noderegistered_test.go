package kubenode_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/hosttest"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
	"github.com/kubewright/kubewright/internal/resource/resourcetest"
)

// joinedMachine returns a fake API and a machine whose kubelet has joined it. The function restarted is called when the
// kubelet restarts.
func joinedMachine(t *testing.T, restarted func(*kubetest.API)) (
	*kubetest.API, *hosttest.Machine, *resource.Env, kubeapi.API,
) {
	t.Helper()
	a := kubetest.New()
	t.Cleanup(a.Close)
	m := hosttest.New("m1", nil)
	m.DeclareUnit("kubelet.service", true, true)
	m.Before = func(op string) error {
		if op == "restart kubelet.service" {
			restarted(a)
		}
		return nil
	}
	env := m.Env(nil)
	env.Kube = &kube.Pool{}
	t.Cleanup(env.Kube.Close)
	asKubelet(t, env, a.Kubeconfig)
	return a, m, env, kubeapi.API{Servers: []string{a.Address}}
}

// reregistered is a node that was registered again. withoutRange is the same node before it got its Pod CIDR.
const (
	reregistered = `{apiVersion: v1, kind: Node, metadata: {name: m1}, spec: {podCIDR: 10.244.5.0/24}}`
	withoutRange = `{apiVersion: v1, kind: Node, metadata: {name: m1}}`
)

// After "kubectl delete node", a running kubelet does not register again until it is restarted.
func TestNodeRegistered(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	t.Parallel() // the test waits for several seconds
	restarts := 0
	a, _, env, api := joinedMachine(t, func(a *kubetest.API) {
		restarts++
		a.Put(reregistered)
	})
	n := kubenode.Registered{Node: "m1", API: api}
	says := func(want string) {
		t.Helper()
		o, err := n.Observe(t.Context(), env)
		if got := resourcetest.FormatChanges(n.Diff(o)); err != nil || got != want {
			t.Errorf("error %v, got %q, want %q", err, got, want)
		}
	}
	a.Put(reregistered)
	says("")
	a.Remove(m1)
	says("registered: no → yes (the kubelet is restarted: this host's Node object was deleted, and a kubelet " +
		"registers its node only at startup. The node gets a different Pod CIDR, so its Pods are re-created)")
	resourcetest.Settled(t, n, env)
	if restarts != 1 {
		t.Errorf("the kubelet was restarted %d times", restarts)
	}

	// A kubelet that has just started registers by itself.
	a.Remove(m1)
	env.Progress = func(string) { a.Put(reregistered) }
	resourcetest.Settled(t, n, env)
	if restarts != 1 {
		t.Errorf("the kubelet was restarted %d times, though it registered its node by itself", restarts)
	}

	// If it is unknown whether the Node exists, nothing changes.
	a.Remove(m1)
	a.SetReady("[-]etcd failed")
	env.Kube.Close()
	env.Kube = &kube.Pool{}
	says("")
	if err := env.Files.Remove(resourcetest.KubeletConf); err != nil {
		t.Fatal(err)
	}
	a.SetReady("")
	says("")
}

// Each plan observes thousands of nodes, which must not put load on etcd.
func TestOwnNodeIsReadFromMemory(t *testing.T) {
	a, _, env, api := joinedMachine(t, nil)
	a.Put(reregistered)
	if err := env.Files.Write("/run/flannel/subnet.env", resource.Attributes{Mode: 0o644},
		strings.NewReader("FLANNEL_SUBNET=10.244.5.1/24\n")); err != nil {
		t.Fatal(err)
	}
	for _, r := range []resource.Resource{
		kubenode.Registered{Node: "m1", API: api},
		kubenode.FlannelSubnet{Node: "m1", API: api},
		kubenode.PodAddresses{Node: "m1", API: api, Network: "cbr0", Bridge: "cni0"},
		rangesFile(api),
	} {
		_, err := r.Observe(t.Context(), env)
		want := []string{"GET /api/v1/nodes/m1?resourceVersion=0&timeout=15s"}
		if got := a.Requests(); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %v, requests %q; want %q", r.ID(), err, got, want)
		}
	}
}
