package kubeapitest

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// StartJoined returns a fake API and a machine whose kubelet has joined it. The function restarted is called when the
// kubelet restarts.
func StartJoined(t *testing.T, restarted func(*kubetest.API)) (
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
	WriteKubeletConf(t, env, a.Kubeconfig)
	return a, m, env, kubeapi.API{Servers: []string{a.Address}}
}

// WriteKubeletConf installs a kubeconfig as the kubelet's credentials.
func WriteKubeletConf(t *testing.T, env *resource.Env, kubeconfig []byte) {
	t.Helper()
	if err := env.Files.Write(resourcetest.KubeletConf, resource.Attributes{Mode: 0o600},
		strings.NewReader(string(kubeconfig))); err != nil {
		t.Fatal(err)
	}
}
