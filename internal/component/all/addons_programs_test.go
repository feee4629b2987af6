//go:build programs

package all_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kubeapi/apiservertest"
)

// A real API server validates the add-ons' objects, sets defaults and tracks the owners of fields.
func TestAddonsWithAPIServer(t *testing.T) {
	s := apiservertest.New(t)
	s.StartAPIServer(t, "--service-cluster-ip-range=10.96.0.0/12 --etcd-servers="+s.StartEtcd(t, "etcd"))
	c := addonCluster{T: t, env: s.Env, api: s.API}
	c.checkCopies()
	c.checkUpdate()
	c.checkLifecycle()
	c.checkRuntimeClasses()
}
