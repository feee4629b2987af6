//go:build !quick

package renewals

import (
	"testing"

	"k8s.io/client-go/transport"

	"github.com/kubewright/kubewright/internal/base/timing"
)

// Renewal does not restart the API server, so the old client certificates must stay valid until it reloads them.
func TestShortestValidityLeavesTimeToReload(t *testing.T) {
	const validity = timing.MinCertificateValidity
	// If etcd's lock is unavailable, renewal waits until a sixth of the lifetime is left.
	if left := validity/6 - period(validity); left <= transport.CertCallbackRefreshDuration {
		t.Errorf("a certificate of %s may be renewed with %s left, but the API server reloads it only every %s",
			validity, left, transport.CertCallbackRefreshDuration)
	}
}
