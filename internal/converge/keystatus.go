package converge

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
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

// Keys returns the state of the cluster's keys, as reported by the reachable control planes.
func (s *Session) Keys() []KeyStatus {
	hosts, _ := s.Facts()
	state, _ := keyState(s.o.Cluster, hosts)
	var list []KeyStatus
	for _, name := range rotation.Names() {
		k := state.Key(name)
		list = append(list, KeyStatus{Name: name, Generation: k.Generation, Stage: k.Stage, Bridged: k.Bridge != ""})
	}
	return list
}

// addKeyFindings reports unfinished rotations and expiring CAs.
func (v *statusData) addKeyFindings(f *findingList) {
	state, at := keyState(v.cluster, v.hosts)
	if len(at) == 0 {
		return
	}
	has := v.hosts[at[0]].Kubernetes
	r := rotations{cluster: v.cluster, hosts: v.hosts, wanted: v.cluster.WantedKeys(), now: v.now, keys: Keys{
		State: state, Shared: has.Shared, Certificates: map[string]string{},
		Encrypts: encrypts(v.cluster, v.hosts, state, nil),
	}}
	for _, name := range rotation.Names() {
		r.keys.Certificates[name.CA()] = has.CAs[name.CA()].Certificate
		switch m, moves := r.next(name); {
		case !moves || m.Forgets():
			f.problems(r.idleKeyFindings(name))
		case m.Begins():
			f.warn("", name.Title()+" does not match the cluster file yet", "Run \"kubewright apply\" to rotate it")
		default:
			f.warn("", fmt.Sprintf("the rotation of %s is at stage %q", name.Title(), m.From),
				"Run \"kubewright apply\" to continue the rotation, or to see what it is waiting for")
		}
	}
}
