package podnetwork_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestSlowKubeProxyIsNotRestarted(t *testing.T) {
	const metric = `kubeproxy_sync_proxy_rules_last_timestamp_seconds{ip_family="IPv4"} `
	for name, c := range map[string]struct {
		age     time.Duration
		metrics string
		want    bool
	}{
		"lost its rules":       {time.Minute, metric + "1.79e+09\n", true},
		"has not synced":       {time.Minute, metric + "0\n", false},
		"reports nothing":      {time.Minute, "", false},
		"has not synced, ever": {time.Hour, "", true},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, c.metrics)
		}))
		m := hosttest.New("m1", nil)
		m.SetProgram("nft", hosttest.Prints(""))
		m.SetRuntime(&hosttest.Runtime{
			Pods: []*cri.PodSandbox{{Id: "p", Labels: map[string]string{"k8s-app": "kube-proxy"}}},
			Containers: []*cri.Container{{PodSandboxId: "p", State: cri.ContainerState_CONTAINER_RUNNING,
				CreatedAt: time.Now().Add(-c.age).UnixNano()}},
		})

		r := podnetwork.PodRules{Label: "k8s-app", App: "kube-proxy", Chain: "KUBE-SERVICES", Metrics: server.URL}
		if o, err := r.Observe(t.Context(), m.Env(nil)); err != nil || len(r.Diff(o)) > 0 != c.want {
			t.Errorf("%s: the changes are %v, %v", name, r.Diff(o), err)
		}
		server.Close()
	}
}
