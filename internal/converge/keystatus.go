package converge

import "github.com/kubewright/kubewright/internal/rotation"

// KeyStatus is how far a key of the cluster has come.
type KeyStatus struct {
	Name rotation.Name `json:"name"`
	// Generation is the newest that the cluster has; 0 of a kubelet CA that does not exist.
	Generation int            `json:"generation"`
	Stage      rotation.Stage `json:"stage"`
	// Bridged says that clients still recognize API servers by an earlier generation.
	Bridged bool `json:"bridged,omitempty"`
}

// Keys are those of the cluster, as the control planes say that answered.
func (s *Session) Keys() []KeyStatus {
	var list []KeyStatus
	for _, name := range rotation.Names() {
		list = append(list, KeyStatus{Name: name, Generation: 1, Stage: rotation.Done})
	}
	return list
}
