//go:build programs

package all_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kubeapi/apiservertest"
)

// A real API server validates the add-ons' objects, sets defaults and tracks the owners of fields.
func TestAddonsWithAPIServer(t *testing.T) {
	s := apiservertest.Start(t)
	c := addonCluster{T: t, env: s.Env, api: s.API}
	c.checkCopies()
	c.checkUpdate()
	c.checkLifecycle()
}
