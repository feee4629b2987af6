package keyring_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

func kubeletCA(settings string) string {
	return "certificates: {authorities: {kubelet: {" + settings + "}}}"
}

func TestKubeletCAWaitsForEveryKubelet(t *testing.T) {
	for name, c := range map[string]struct{ before, after, trusts string }{
		"the first CA": {"", kubeletCA("generation: 1"), rotation.Kubernetes.Path()},
		"a later CA":   {kubeletCA("generation: 1"), kubeletCA("generation: 2"), rotation.Kubelet.Path()},
	} {
		t.Run(name, func(t *testing.T) {
			k := newKeyCluster(t, c.before)
			k.wants(c.after)
			k.off = []string{"w1"}
			k.settle(nil)
			if !accepts(k.read("w1", c.trusts), k.read("cp1", credential.PKIDir+"/apiserver-kubelet-client.crt")) {
				t.Error("w1 missed the rotation, and now rejects the API server's certificate")
			}
			if want := "waiting for unreachable hosts: w1"; !strings.Contains(k.findings, want) {
				t.Errorf("without w1, the findings are %s; want %q", k.findings, want)
			}
			if strings.Contains(k.findings, "certificates distrust") != (c.before != "") {
				t.Errorf("the findings are %s; want the advice to distrust only if there is an earlier CA", k.findings)
			}

			k.off = nil
			k.settle(nil)
			if got := k.state().Key(rotation.Kubelet).Stage; got != rotation.Done {
				t.Errorf("with w1, the rotation stops at %q with %s; want it done", got, k.findings)
			}
		})
	}
}

func TestDistrustedKubeletCAWaitsForNoWorker(t *testing.T) {
	k := newKeyCluster(t, kubeletCA("generation: 1"))
	k.wants(kubeletCA("generation: 2, distrust: 1"))
	k.off = []string{"w1"}
	k.settle(nil)
	if got := k.state().Key(rotation.Kubelet); got.Generation != 2 || got.Stage != rotation.Done {
		t.Errorf("without w1, generation %d stops at %q with %s; want 2 done", got.Generation, got.Stage, k.findings)
	}
}
