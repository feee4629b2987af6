package converge

import (
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/rotation"
)

// atRest is what to know of a key to which nothing happens.
func (r rotations) atRest(name rotation.Name) []plan.Finding {
	const twoYears = 2 * 365 * 24 * time.Hour
	k, w := r.keys.State.Key(name), r.wanted.Keys[name]
	rotate := "\"kubewright certificates rotate " + name.Flag() + "\""
	switch from, until := r.validity(name); {
	case w.Generation < k.Generation:
		return []plan.Finding{{Message: fmt.Sprintf("%s is of generation %d, which the cluster file does not say: "+
			"keys never go back", name.Title(), k.Generation),
			Remedy: fmt.Sprintf("If this is the newest file, say %s.generation: %d", name.Field(), k.Generation)}}
	case w.Source() != "" && w.Source() != k.Source &&
		!pki.Same(w.Own.Certificate, []byte(r.keys.Certificates[name.CA()])):
		return []plan.Finding{{Message: name.Field() + ".certificate is not the CA that the cluster has",
			Remedy: rotate + " changes to it"}}
	case name == rotation.Etcd && r.cluster.Etcd.External.Wanted():
	case !until.IsZero() && until.Sub(r.now) < min(twoYears, until.Sub(from)/5):
		return []plan.Finding{{Message: name.Title() + " ends on " + until.Format(time.DateOnly),
			Remedy: rotate + " makes the next one"}}
	}
	return nil
}

// announce says what is still to come of a rotation: the plan shows only its next stage, and apply goes through all.
func (r rotations) announce(m rotation.Move) []plan.Finding {
	say := func(text string) []plan.Finding { return []plan.Finding{{Careful: true, Message: text}} }
	switch {
	case m.Forgets():
		return say("clients that know only an earlier generation of " + m.Name.Title() + " no longer accept API servers")
	case m.Expired:
		return say(m.Name.Title() + " has expired, and is replaced at once: all that it signed, and all copies of it, " +
			"are invalid. Then restart your Pods that use the API")
	case m.To == rotation.Done:
		return nil
	}
	text := fmt.Sprintf("%s becomes generation %d in stages. ", m.Name.Title(), m.Generation)
	text += map[rotation.Name]string{
		rotation.Kubernetes: "Control planes and kubelets restart three times, in turn, and add-ons once. " +
			"Then certificates of the old CA open nothing, those in your kubeconfigs included",
		rotation.Etcd: "etcd members and control planes restart twice, one by one. " +
			"Then copies of etcd's client certificates open nothing",
		rotation.FrontProxy: "Nothing restarts",
		rotation.Kubelet: "Control planes restart once, one by one. Then kubelets accept no other client certificates, " +
			"and nodes that joined by kubeadm need " + rotation.Kubelet.Path() + " as their clientCAFile",
		rotation.ServiceAccounts: "Control planes restart three times, one by one. Then old tokens open nothing",
		rotation.Encryption: "Control planes restart three times, one by one, and objects are rewritten: " +
			r.encrypted(m),
	}[m.Name]
	if m.Name == rotation.Encryption && r.keys.Encrypts && !backups.Taken(r.cluster) {
		text += ". Your own snapshots of etcd need the old key, which is deleted: keep a copy of " +
			rotation.EncryptionConfig + " first"
	}
	k := r.keys.State.Key(m.Name)
	if m.Begins() {
		k.From = k.Generation
	}
	if r.wanted.Keys[m.Name].Distrusts(k) {
		text += ". The old one is distrusted: nobody is waited for"
	}
	return say(text)
}

// encrypted says what will be after a rotation of the encryption key.
func (r rotations) encrypted(m rotation.Move) string {
	resources := r.keys.State.Key(rotation.Encryption).Resources
	if m.Begins() {
		resources = r.wanted.Resources
	}
	if len(resources) == 0 {
		return "etcd holds all of them unencrypted then, Secrets too"
	}
	return "etcd holds " + strings.Join(resources, ", ") + " encrypted then, and nothing else"
}
