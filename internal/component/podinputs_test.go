package component

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
)

// A rotation rewrites the etcd CA when it starts to issue with the new key, and restarts no Pod for that.
func TestKeysInRotationAreNotInputs(t *testing.T) {
	file := rotation.Etcd.Path()
	at := func(stage rotation.Stage) rotation.State {
		return rotation.State{Former: map[string][]string{file: {"old"}},
			Keys: map[rotation.Name]rotation.Key{rotation.Etcd: {From: 1, Generation: 2, Stage: stage}}}
	}

	for name, c := range map[string]struct {
		keys    rotation.State
		watched bool
	}{
		"never rotated": {rotation.State{}, true},
		"issuing":       {at(rotation.Issuing), false},
		"retiring":      {at(rotation.Retiring), true},
	} {
		if _, watched := settledKeys(c.keys)[file]; watched != c.watched {
			t.Errorf("%s: %s is an input: %t", name, file, watched)
		}
	}
}
