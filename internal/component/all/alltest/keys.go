package alltest

import (
	"maps"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/keyring"
)

// FreshKeys returns new key files for a cluster, by path.
func FreshKeys(t *testing.T, c *cluster.Cluster) map[string][]byte {
	t.Helper()
	keys, err := keyring.Generate(c)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// Rotating returns a copy of keys in which every key is at the given stage of an urgent rotation from generation 1 to
// 2.
func Rotating(keys keyring.Keys, stage rotation.Stage) keyring.Keys {
	keys.Shared = maps.Clone(keys.Shared)
	keys.Certificates = maps.Clone(keys.Certificates)
	keys.Urgent = true
	keys.State = rotation.State{Serial: 1, Keys: map[rotation.Name]rotation.Key{}, Former: map[string][]string{}}
	for _, name := range rotation.Names() {
		// A former digest marks the key's file as changed, and a non-nil Since marks the key as managed by the record.
		keys.State.Former[name.Path()] = []string{"sha256:old"}
		keys.State.Keys[name] = rotation.Key{Generation: 2, From: 1, Stage: stage,
			Since: map[rotation.Stage]time.Time{}}
		// Add the move to the next stage, if any. The arguments request no further rotation.
		if move, hasMove := keys.State.Next(name, rotation.WantedKey{}, false /* changed */); hasMove {
			keys.Moves = append(keys.Moves, move)
		}
	}
	return keys
}
