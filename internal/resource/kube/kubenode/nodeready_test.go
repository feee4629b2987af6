package kubenode_test

import (
	"net/http"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestNodeReady(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	p := kubenode.Ready{API: api, Name: "m1"}
	for _, c := range []struct{ node, why string }{
		{"", "the kubelet of m1 has not registered its node"},
		{kubeapitest.Node, "node m1 is not ready: its kubelet has not reported a status yet"},
		{
			"{apiVersion: v1, kind: Node, metadata: {name: m1}, status: {conditions: [{type: X, status: \"True\"}, " +
				"{type: Ready, status: \"False\", reason: KubeletNotReady, message: no network}]}}",
			"node m1 is not ready: KubeletNotReady: no network"},
		{
			"{apiVersion: v1, kind: Node, metadata: {name: m1}, status: {conditions: [{type: Ready, status: \"True\", " +
				"reason: KubeletReady}]}}", ""},
	} {
		if c.node != "" {
			a.Put(c.node)
		}
		if why, err := p.Check(t.Context(), env); err != nil || why.Message != c.why {
			t.Errorf("Check() for %s = %q, %v; want %q", c.node, why, err, c.why)
		}
	}

	a.SetFailure(func(*http.Request) *kubetest.Failure {
		return &kubetest.Failure{Code: 503, Reason: metav1.StatusReasonServiceUnavailable, Message: "no leader"}
	})
	if why, err := p.Check(t.Context(), env); err != nil || !strings.Contains(why.Message, "no leader") {
		t.Errorf("Check() with a failing API server = %q, %v; want the reason to quote the server", why, err)
	}

	a.Close()
	if why, err := p.Check(t.Context(), env); err != nil || !strings.Contains(why.Message, "no API server is ready") {
		t.Errorf("Check() with a stopped API server = %q, %v; want the reason that no API server is ready", why, err)
	}
	if err := env.Files.Remove("/etc/kubernetes/admin.conf"); err != nil {
		t.Fatal(err)
	}
	if why, err := p.Check(t.Context(), env); err != nil || !strings.Contains(why.Message, "admin.conf") {
		t.Errorf("without credentials: got %q, %v", why, err)
	}
}
