package authority

import (
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// Only a rotation that has just replaced the Pods' tokens waits before it retires the old signing key.
func TestRecordWaitsForTokenReload(t *testing.T) {
	for _, c := range []struct {
		name     string
		distrust int
		from, to rotation.Stage
		want     time.Duration
	}{
		{"distrusted", 1, rotation.Issued, rotation.Retiring, time.Minute},
		{"tokens were renewed in time", 0, rotation.Issued, rotation.Retiring, 0},
		{"an earlier stage", 1, rotation.Issuing, rotation.Issued, 0},
		{"a later stage", 1, rotation.Retiring, rotation.Done, 0},
	} {
		in := input(t)
		in.Cluster.Certificates.ServiceAccounts.Distrust = c.distrust
		in.Keys.Keys = map[rotation.Name]rotation.Key{rotation.ServiceAccounts: {Generation: 2, From: 1, Stage: c.from}}
		in.Moves = []rotation.Move{{Name: rotation.ServiceAccounts, Generation: 2, From: c.from, To: c.to}}
		if got := recordStep(in, "cp1").Resources[0].(credential.KeyRecord).TokenReload; got != c.want {
			t.Errorf("%s: the step waits %s; want %s", c.name, got, c.want)
		}
	}
}
