//go:build programs

package all_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kubeapi/apiservertest"
)

// A real API server validates the add-ons' objects, sets defaults and tracks the owners of fields.
func TestAddonsWithAPIServer(t *testing.T) {
	s := apiservertest.Start(t)
	addonCluster{t, s.Env, s.API}.checkLifecycle()
}
