package converge

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/rotation"
)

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
	hosts, _ := s.Facts()
	state, _ := keyState(s.o.Cluster, hosts)
	var list []KeyStatus
	for _, name := range rotation.Names() {
		k := state.Key(name)
		list = append(list, KeyStatus{Name: name, Generation: k.Generation, Stage: k.Stage, Bridged: k.Bridge != ""})
	}
	return list
}

// ofKeys says which rotations are not done, and which CAs end.
func (v *seen) ofKeys(f *found) {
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
			f.problems(r.atRest(name))
		case m.Begins():
			f.warn("", name.Title()+" is not yet what the cluster file says", "\"kubewright apply\" rotates it")
		default:
			f.warn("", fmt.Sprintf("the rotation of %s is at the stage %q", name.Title(), m.From),
				"\"kubewright apply\" goes on, or says for whom it waits")
		}
	}
}
