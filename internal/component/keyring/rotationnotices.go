package keyring

import (
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// idleKeyFindings returns the warnings about a key that is not being rotated.
func (r rotations) idleKeyFindings(name rotation.Name) []plan.Finding {
	const twoYears = 2 * 365 * 24 * time.Hour
	current := r.keys.State.Key(name)
	wanted := r.wanted.Keys[name]
	rotateCommand := "\"kubewright certificates rotate " + name.Flag() + "\""
	switch from, until := r.validity(name); {
	case wanted.Generation < current.Generation:
		return []plan.Finding{{Message: fmt.Sprintf("%s is at generation %d, but the cluster file has an older one; "+
			"keys are never rolled back", name.Title(), current.Generation),
			Remedy: fmt.Sprintf("If this is the latest cluster file, set %s.generation: %d", name.Field(),
				current.Generation)}}
	case wanted.Source() != "" && wanted.Source() != current.Source &&
		!pki.Same(wanted.Own.Certificate, []byte(r.keys.Certificates[name.CA()])):
		// The cluster file supplies a CA that is neither the source of the current CA nor identical to it.
		return []plan.Finding{{Message: name.Field() + ".certificate is not the CA that the cluster uses",
			Remedy: rotateCommand + " switches to it"}}
	case name == rotation.Etcd && r.cluster.Etcd.External.Wanted(): // the CA of an external etcd belongs to the user
	case !until.IsZero() && until.Sub(r.now) < min(twoYears, until.Sub(from)/5):
		// Warn in the last fifth of the validity period, but at most two years ahead.
		return []plan.Finding{{Message: name.Title() + " expires on " + until.Format(time.DateOnly),
			Remedy: rotateCommand + " replaces it"}}
	}
	return nil
}

// announce describes the remaining stages of a key rotation, because the plan shows only the next stage while apply
// runs all of them.
func (r rotations) announce(m rotation.Move) []plan.Finding {
	warning := func(text string) []plan.Finding { return []plan.Finding{{Severity: plan.Risky, Message: text}} }
	switch {
	case m.Forgets(): // removes the bridge certificate, which links the CA to earlier generations
		return warning("clients that trust only an earlier generation of " + m.Name.Title() +
			" will no longer be able to verify the API servers")
	case m.Expired:
		return warning(m.Name.Title() + " has expired and will be replaced in one step: all certificates that it " +
			"signed, and all copies of it, are invalid. Afterwards, restart your Pods that use the API")
	case m.To == rotation.Done: // no stages remain
		return nil
	}

	text := fmt.Sprintf("%s will be rotated to generation %d in stages. ", m.Name.Title(), m.Generation)
	effects := map[rotation.Name]string{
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
	}
	text += effects[m.Name]
	if m.Name == rotation.Encryption && r.keys.Encrypts && !r.cluster.TakesBackups() {
		text += ". Your own etcd snapshots need the old key, which will be deleted: save a copy of " +
			rotation.EncryptionConfig + " first"
	}

	key := r.keys.State.Key(m.Name)
	if m.Begins() {
		key.From = key.Generation // the current generation is about to become the old one
	}
	if r.wanted.Keys[m.Name].Distrusts(key) {
		text += ". The old key is distrusted, so the rotation does not wait for its users"
	}
	return warning(text)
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
	state, upToDateHosts := State(c, hosts)
	if len(upToDateHosts) == 0 {
		return nil
	}

	observed := hosts[upToDateHosts[0]].Kubernetes
	keys := Keys{
		State: state, Shared: observed.Shared,
		Certificates: map[string]string{},            // filled in below, for each CA before it is checked
		Encrypts:     encrypts(c, hosts, state, nil), // nil: no backup is being restored
	}
	r := rotations{cluster: c, hosts: hosts, wanted: c.WantedKeys(), now: now, keys: keys}
	for _, name := range rotation.Names() {
		r.keys.Certificates[name.CA()] = observed.CAs[name.CA()].Certificate
		switch m, due := r.next(name); {
		case !due || m.Forgets(): // no rotation is in progress or about to begin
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
