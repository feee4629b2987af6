package operation

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestSecretsHasTheValuesOfSecretFlagsButNoPaths(t *testing.T) {
	c := clustertest.RingCluster(t, `
scheduler:
  extraArgs: {a-token: word, b-token: /aB3aB3aB3aB3aB3aB3aB3+x=, token-file: /data/tokens, token-ttl: 24h, v: "2"}
`)
	got := slices.Sorted(slices.Values(Secrets(c)))
	if want := []string{"/aB3aB3aB3aB3aB3aB3aB3+x=", "word"}; !slices.Equal(got, want) {
		t.Errorf("Secrets() = %q; want %q", got, want)
	}
}
