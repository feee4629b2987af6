package status

import (
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine"
)

// KeyStatus describes the rotation state of one of the cluster's keys.
type KeyStatus struct {
	Name rotation.Name `json:"name"`
	// Generation is the newest generation in the cluster. It is 0 for a kubelet CA that does not exist.
	Generation int            `json:"generation"`
	Stage      rotation.Stage `json:"stage"`
	// Bridged is true if clients can still verify API servers with an earlier generation of the CA.
	Bridged bool `json:"bridged,omitempty"`
}

// keyStatuses returns the state of the cluster's keys, as reported by the reachable control planes.
func keyStatuses(s *engine.Session) []KeyStatus {
	hosts, _ := s.Facts()
	state, _ := keyring.State(s.Cluster(), hosts)
	var list []KeyStatus
	for _, name := range rotation.Names() {
		k := state.Key(name)
		list = append(list, KeyStatus{Name: name, Generation: k.Generation, Stage: k.Stage, Bridged: k.Bridge != ""})
	}
	return list
}

// addKeyFindings reports unfinished rotations and expiring CAs.
func (c *checker) addKeyFindings() {
	c.add(keyring.PendingRotations(c.cluster, c.hosts, c.now)...)
}
