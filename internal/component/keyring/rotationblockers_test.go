package keyring

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/kube/keyrotation"
)

func TestClientsWithOldCredentialsAreStale(t *testing.T) {
	now := time.Now()
	// first and last are hours ago. The new key has signed for 10 hours, so a credential first used earlier is old.
	use := func(credential, user, pod string, first, last time.Duration) keyrotation.CredentialUse {
		return keyrotation.CredentialUse{Credential: credential, User: user, Pod: pod, Program: "p", From: "10.0.0.11",
			First: now.Add(-first * time.Hour), Last: now.Add(-last * time.Hour)}
	}

	c := clustertest.RingCluster(t, "")
	for i, h := range c.Hosts {
		c.Hosts[i].InternalAddresses = []string{h.Address}
	}

	r := rotations{cluster: c, now: now}
	got := r.staleClients([]keyrotation.CredentialUse{
		use("a", "idle", "", 50, 40),
		use("b", "gone", "", 300, 200),                                // last used before clientWindow
		use("c", "changed", "", 50, 3), use("d", "changed", "", 2, 1), // switched to a new credential
		use("e", "on two servers", "", 50, 40), use("e", "on two servers", "", 1, 0), // the same old credential
		use("f", "account", "x/reads-once", 50, 0),
		use("g", "account", "x/quiet", 50, 2),                         // last used before podWindow
		use("i", "has two", "", 50, 3), use("j", "has two", "", 5, 1), // used the old one after getting the new one
		use("h", "kubernetes-admin", "", 50, 40), // renewed by the rotation itself
	}, rotation.Key{Since: map[rotation.Stage]time.Time{rotation.Issued: now.Add(-10 * time.Hour)}})
	for i := range got {
		got[i], _, _ = strings.Cut(got[i], " (p from 10.0.0.11 at ")
	}

	slices.Sort(got)
	if want := []string{"has two", "idle", "on two servers", "x/reads-once"}; !slices.Equal(got, want) {
		t.Errorf("got stale clients %q; want %q", got, want)
	}
}
