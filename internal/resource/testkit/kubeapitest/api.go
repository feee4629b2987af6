// Package kubeapitest connects resources under test to a fake Kubernetes API.
package kubeapitest

import (
	"bytes"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// Node is a Node named m1 without a spec or status.
const Node = "{apiVersion: v1, kind: Node, metadata: {name: m1}}"

// Start returns a fake API and a machine with credentials for it.
func Start(t *testing.T) (*kubetest.API, *resource.Env, kubeapi.API) {
	t.Helper()
	a := kubetest.New()
	t.Cleanup(a.Close)
	env := hosttest.New("m", nil).Env(nil)
	env.Kube = &kube.Pool{}
	t.Cleanup(env.Kube.Close)
	if err := env.Files.Write("/etc/kubernetes/admin.conf", resource.Attributes{Mode: 0o600},
		bytes.NewReader(a.Kubeconfig)); err != nil {
		t.Fatal(err)
	}
	return a, env, kubeapi.API{Servers: []string{a.Address}}
}
