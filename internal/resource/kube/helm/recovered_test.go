package helm

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
)

func TestRecoveredReleaseStaysManagedOnlyWithProof(t *testing.T) {
	for name, c := range map[string]struct {
		savedManifest string
		forgotten     bool
		want          proof
	}{
		"a recorded revision":         {savedManifest: "original", want: recorded},
		"edited before the backup":    {savedManifest: "edited", want: unproven},
		"removed from the file since": {savedManifest: "original", forgotten: true, want: unproven},
	} {
		backup := startCluster(t, "original")
		live := startCluster(t, "original")
		secret := secretOf(t, historyOf("deployed")[0], c.savedManifest)
		backup.put(secret)
		newUIDs := map[types.UID]types.UID{secret.UID: "new"}
		secret.UID = "new"
		live.put(secret)
		if c.forgotten {
			live.Remove(ownership.Releases.Ref(shopWeb.recordName()))
		}

		saved, err := ReadSaved(t.Context(), backup.client, shopWeb)
		if err == nil {
			err = saved.RecordRecovered(t.Context(), live.client, newUIDs)
		}
		if got := live.state(t).proof; err != nil || got != c.want {
			t.Errorf("%s: the proof is %v, %v; want %v", name, got, err, c.want)
		}
	}
}
