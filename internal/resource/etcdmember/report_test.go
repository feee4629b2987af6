package etcdmember_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// An unreachable member is a result of the report. Missing credentials are an error.
func TestEtcdReport(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	r := etcdmember.Report{URL: "https://127.0.0.1:1"}
	if _, err := r.Look(t.Context(), env); err == nil ||
		!strings.Contains(err.Error(), "cannot load the credentials for etcd") {
		t.Errorf("without certificates: %v", err)
	}

	resourcetest.WriteFile(t, env, "/etc/kubernetes/pki/etcd/ca.crt", string(resourcetest.Ours().Certificate))
	resourcetest.WriteFile(t, env, "/etc/kubernetes/pki/etcd/healthcheck-client.crt", string(resourcetest.Ours().Certificate))
	resourcetest.WriteFile(t, env, "/etc/kubernetes/pki/etcd/healthcheck-client.key", string(resourcetest.Ours().Key))
	got, err := r.Look(t.Context(), env)
	if err != nil || got.ID != "" || !strings.Contains(got.Unhealthy, "connection refused") {
		t.Errorf("Look(%s) = %+v, %v; want a status without an ID that reports a refused connection", r.URL, got, err)
	}
}
