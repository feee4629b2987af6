package kubenode_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// After "kubectl delete node", a running kubelet does not register again until it is restarted.
func TestNodeRegistered(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	t.Parallel() // the test waits for several seconds
	restarts := 0
	a, _, env, api := kubeapitest.StartJoined(t, func(a *kubetest.API) {
		restarts++
		a.Put(kubeapitest.Node)
	})
	n := kubenode.Registered{Node: "m1", API: api}
	says := func(want string) {
		t.Helper()
		o, err := n.Observe(t.Context(), env)
		if got := resourcetest.FormatChanges(n.Diff(o)); err != nil || got != want {
			t.Errorf("error %v, got %q, want %q", err, got, want)
		}
	}
	a.Put(kubeapitest.Node)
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
	env.Progress = func(string) { a.Put(kubeapitest.Node) }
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
