package keyring

import (
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// idleKeyFindings returns the warnings about a key that is not being rotated.
func (r rotations) idleKeyFindings(name rotation.Name) []plan.Finding {
	const twoYears = 2 * 365 * 24 * time.Hour
	k := r.keys.State.Key(name)
	w := r.wanted.Keys[name]
	rotate := "\"kubewright certificates rotate " + name.Flag() + "\""
	switch from, until := r.validity(name); {
	case w.Generation < k.Generation:
		return []plan.Finding{{Message: fmt.Sprintf("%s is at generation %d, but the cluster file has an older one; "+
			"keys are never rolled back", name.Title(), k.Generation),
			Remedy: fmt.Sprintf("If this is the latest cluster file, set %s.generation: %d", name.Field(),
				k.Generation)}}
	case w.Source() != "" && w.Source() != k.Source &&
		!pki.Same(w.Own.Certificate, []byte(r.keys.Certificates[name.CA()])):
		return []plan.Finding{{Message: name.Field() + ".certificate is not the CA that the cluster uses",
			Remedy: rotate + " switches to it"}}
	case name == rotation.Etcd && r.cluster.Etcd.External.Wanted():
	case !until.IsZero() && until.Sub(r.now) < min(twoYears, until.Sub(from)/5):
		return []plan.Finding{{Message: name.Title() + " expires on " + until.Format(time.DateOnly),
			Remedy: rotate + " replaces it"}}
	}
	return nil
}

// announce describes the remaining stages of a key rotation, because the plan shows only the next stage while apply
// runs all of them.
func (r rotations) announce(m rotation.Move) []plan.Finding {
	say := func(text string) []plan.Finding { return []plan.Finding{{Warning: true, Message: text}} }
	switch {
	case m.Forgets():
		return say("clients that trust only an earlier generation of " + m.Name.Title() +
			" will no longer be able to verify the API servers")
	case m.Expired:
		return say(m.Name.Title() + " has expired and will be replaced in one step: all certificates that it " +
			"signed, and all copies of it, are invalid. Afterwards, restart your Pods that use the API")
	case m.To == rotation.Done:
		return nil
	}

	text := fmt.Sprintf("%s will be rotated to generation %d in stages. ", m.Name.Title(), m.Generation)
	text += map[rotation.Name]string{
		rotation.Kubernetes: "Control planes and kubelets restart three times, in turn, and add-ons once. " +
			"Afterwards, certificates from the old CA are rejected, including those in your kubeconfigs",
		rotation.Etcd: "etcd members and control planes restart twice, one by one. Afterwards, copies of the old " +
			"etcd client certificates are rejected",
		rotation.FrontProxy: "Nothing restarts",
		rotation.Kubelet: "Control planes restart once, one by one. Afterwards, kubelets accept client " +
			"certificates only from this CA, and nodes that joined with kubeadm need " + rotation.Kubelet.Path() +
			" as their clientCAFile",
		rotation.ServiceAccounts: "Control planes restart three times, one by one. Afterwards, old tokens are rejected",
		rotation.Encryption: "Control planes restart three times, one by one, and objects are rewritten: " +
			r.encrypted(m),
	}[m.Name]
	if m.Name == rotation.Encryption && r.keys.Encrypts && !backups.Enabled(r.cluster) {
		text += ". Your own etcd snapshots need the old key, which will be deleted: save a copy of " +
			rotation.EncryptionConfig + " first"
	}

	k := r.keys.State.Key(m.Name)
	if m.Begins() {
		k.From = k.Generation
	}
	if r.wanted.Keys[m.Name].Distrusts(k) {
		text += ". The old key is distrusted, so the rotation does not wait for its users"
	}
	return say(text)
}

// encrypted describes which resources are encrypted after a rotation of the encryption key.
func (r rotations) encrypted(m rotation.Move) string {
	resources := r.keys.State.Key(rotation.Encryption).Resources
	if m.Begins() {
		resources = r.wanted.Resources
	}
	if len(resources) == 0 {
		return "etcd will store all of them unencrypted, including Secrets"
	}
	return "etcd will store only " + strings.Join(resources, ", ") + " encrypted"
}

// PendingRotations returns findings about unfinished rotations and expiring CAs.
func PendingRotations(c *cluster.Cluster, hosts map[string]facts.Host, now time.Time) (list []plan.Finding) {
	state, at := State(c, hosts)
	if len(at) == 0 {
		return nil
	}

	has := hosts[at[0]].Kubernetes
	r := rotations{cluster: c, hosts: hosts, wanted: c.WantedKeys(), now: now, keys: Keys{
		State: state, Shared: has.Shared, Certificates: map[string]string{}, Encrypts: encrypts(c, hosts, state, nil),
	}}
	for _, name := range rotation.Names() {
		r.keys.Certificates[name.CA()] = has.CAs[name.CA()].Certificate
		switch m, moves := r.next(name); {
		case !moves || m.Forgets():
			list = append(list, r.idleKeyFindings(name)...)
		case m.Begins():
			list = append(list, plan.Finding{Message: name.Title() + " does not match the cluster file yet",
				Remedy: "Run \"kubewright apply\" to rotate it"})
		default:
			list = append(list, plan.Finding{
				Message: fmt.Sprintf("the rotation of %s is at stage %q", name.Title(), m.From),
				Remedy:  "Run \"kubewright apply\" to continue the rotation, or to see what it is waiting for"})
		}
	}
	return list
}
