package converge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/rotation"
)

const (
	// holdersTime is how long a host may take to say who has old keys. It reads up to a gigabyte of audit logs.
	holdersTime = 2 * time.Minute
	// lately is for how long a client counts after its last request, and podsLately for how long a Pod does: one that
	// reads its token again has a new one by then.
	lately     = 7 * 24 * time.Hour
	podsLately = time.Hour
)

// concern is whom a move would shut out.
type concern struct {
	certificates bool // who has a certificate of the old Kubernetes CA
	tokens       bool // who has a token of the old key
	copies       bool // who knows only an old CA
}

func (r rotations) concern(m rotation.Move) concern {
	k := r.keys.State.Key(m.Name)
	switch {
	case m.Forgets():
		return concern{copies: m.Name == rotation.Kubernetes}
	case m.Expired || r.wanted.Keys[m.Name].Distrusts(k):
		return concern{}
	}
	return concern{
		certificates: m.Name == rotation.Kubernetes && m.To == rotation.Retiring,
		tokens:       m.Name == rotation.ServiceAccounts && m.To == rotation.Retiring,
		copies:       m.Name == rotation.Kubernetes && m.To == rotation.Issuing && k.Bridge == "",
	}
}

// reports are what hosts are asked before the next moves; as a rule nothing.
func (r rotations) reports() map[string][]resource.Report {
	by := map[string][]resource.Report{}
	ask := func(hosts []v1alpha1.Host, report resource.Report) {
		for _, h := range hosts {
			if _, answered := r.hosts[h.Name]; answered {
				by[h.Name] = append(by[h.Name], report)
			}
		}
	}
	asks := executor(r.cluster, r.hosts)
	var holders kubeapi.HoldersReport
	for _, name := range rotation.Names() {
		m, wanted := r.next(name)
		c, k := r.concern(m), r.keys.State.Key(name)
		if !wanted || c == (concern{}) || asks == "" {
			continue
		}
		holders.API.Servers = r.cluster.APIServers(asks)
		if c.copies {
			holders.OldCAs = slices.Concat(k.Retired, pki.Digests([]byte(k.Old)))
			holders.NewCA, holders.Before = strings.Join(pki.Digests([]byte(k.New)), ""), k.Since[rotation.Trusted]
			continue
		}
		back := lately
		if c.tokens {
			back = 24 * time.Hour // each Pod has thirty tokens a day
			holders.KeyID = pki.KeyID([]byte(k.New))
			ask(r.cluster.Nodes(), kubeapi.PodTokensReport{KeyID: holders.KeyID})
		}
		ask(r.cluster.With(v1alpha1.ControlPlane), kubeapi.CredentialsReport{AuditLog: controlplane.AuditLog,
			Since: k.Since[rotation.Issuing].Add(-back), Tokens: c.tokens})
	}
	if holders.API.Servers != nil {
		by[asks] = append(by[asks], holders)
	}
	return by
}

// waiting collects for whom a move waits.
type waiting struct {
	move rotation.Move
	all  []plan.Finding
}

// on adds that it waits for some, if there are any.
func (w *waiting) on(whom string, names []string, remedy string) {
	const most = 10
	if len(names) == 0 {
		return
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	list := strings.Join(names[:min(most, len(names))], ", ")
	if len(names) > most {
		list += fmt.Sprintf(" and %d more", len(names)-most)
	}
	w.all = append(w.all, plan.Finding{Kind: plan.KindRotation, Remedy: remedy,
		Message: fmt.Sprintf("the rotation of %s waits for %s: %s", w.move.Name.Title(), whom, list)})
}

// waits say for whom a move waits. What cannot be found out is waited for, too.
func (r rotations) waits(m rotation.Move) []plan.Finding {
	const back = "Bring them back, or take them out of the cluster file, and apply again"
	w := &waiting{move: m}
	needed := r.cluster.With(v1alpha1.ControlPlane)
	// A member that misses the rewriting may be the one from which etcd is recovered.
	if m.Name == rotation.Etcd || m.Name == rotation.Encryption && m.To == rotation.Retiring {
		needed = slices.Concat(needed, r.cluster.MainEtcd().Hosts, r.cluster.EventsEtcd().Hosts)
	}
	w.on("hosts that do not answer", r.unreachable(needed), back)
	var leaving []string // they get no new keys, and serve until they have left
	for _, l := range r.leaving {
		if l.Host != nil && len(l.Host.Kubernetes.Manifests) > 0 {
			leaving = append(leaving, l.Name)
		}
	}
	w.on("hosts to leave", leaving, "It goes on when they have")
	w.on("another one", r.before(m), "It goes on when that is done")
	c := r.concern(m)
	if w.all != nil || c == (concern{}) {
		return w.all
	}
	w.on("hosts that do not answer", r.unreachable(r.cluster.Hosts), back)
	r.holders(w, c)
	if n := len(w.all); n > 0 && !m.Forgets() {
		w.all[n-1].Remedy += ". \"kubewright certificates distrust " + m.Name.Flag() + "\" goes on without them"
	}
	return w.all
}

func (r rotations) unreachable(hosts []v1alpha1.Host) (names []string) {
	for _, h := range hosts {
		if _, answered := r.hosts[h.Name]; !answered {
			names = append(names, h.Name)
		}
	}
	return names
}

// before is the rotation that has to end first. The first kubelet CA takes over from the Kubernetes CA. Objects
// are not rewritten while a stolen key is valid: one that a webhook refuses would keep it so.
func (r rotations) before(m rotation.Move) []string {
	kubelet := r.keys.State.Key(rotation.Kubelet)
	other, moves := r.next(rotation.Kubernetes)
	switch {
	case m.Name == rotation.Encryption && m.To == rotation.Retiring && r.urgent():
		return []string{"the distrusted key"}
	case !m.Begins() || m.Expired:
	case m.Name == rotation.Kubelet && !kubelet.Recorded() && moves && !other.Forgets():
		return []string{rotation.Kubernetes.Title()}
	case m.Name == rotation.Kubernetes && kubelet.From == 0 && kubelet.Stage != rotation.Done:
		return []string{rotation.Kubelet.Title()}
	}
	return nil
}

// holders adds who still has something of the old key.
func (r rotations) holders(w *waiting, c concern) {
	var unknown []string
	get := func(host string, report resource.Report, into any) {
		if _, answered := r.hosts[host]; !answered {
			return
		}
		if why := r.found[host].Get(report.ID(), into); why != "" {
			unknown = append(unknown, host+" ("+why+")")
		}
	}
	var has kubeapi.Holders
	get(executor(r.cluster, r.hosts), kubeapi.HoldersReport{}, &has)
	if !w.move.Forgets() {
		w.on("nodes that are not in the cluster file", slices.DeleteFunc(has.Nodes, func(node string) bool {
			return r.cluster.Host(node) != nil
		}), "What they have is not known: delete them, and have them join again afterwards")
	}
	if c.copies {
		w.on("Pods that are older than the new CA", has.Pods, "Restart them, and apply again")
		w.on("copies of the old CA", has.Bundles, "Put "+rotation.Kubernetes.Path()+" into their caBundle, give their "+
			"servers new certificates, and apply again")
	} else {
		var uses []kubeapi.CredentialUse
		for _, h := range r.cluster.With(v1alpha1.ControlPlane) {
			var here []kubeapi.CredentialUse
			if !r.cluster.Audit.Disabled {
				get(h.Name, kubeapi.CredentialsReport{Tokens: c.tokens}, &here)
			}
			uses = append(uses, here...)
		}
		if r.cluster.Audit.Disabled {
			w.on("you", []string{"without an audit log nobody knows who uses the old one"}, "Tell your users")
		}
		whom, remedy := "users with old kubeconfigs", "Unless those have expired, have them use new ones "+
			"(\"kubewright kubeconfig\") with the same programs"
		if c.tokens {
			whom, remedy = "clients that use old tokens", "Restart those that read theirs only once"
		}
		w.on(whom, r.behind(uses, r.keys.State.Key(w.move.Name)), remedy+", and apply again")
	}
	if c.tokens {
		var pods []string
		for _, h := range r.cluster.Nodes() {
			var here []string
			get(h.Name, kubeapi.PodTokensReport{}, &here)
			pods = append(pods, here...)
		}
		w.on("Secrets with old tokens", has.Secrets, "Remove data.token from each, hand out the token that comes in "+
			"its place, and apply again")
		w.on("Pods with old tokens", pods, "Kubelets renew them, as a rule within an hour: apply again then")
	}
	w.on("word of who uses the old one from", unknown, "Apply again")
}

// behind are the clients that used an old credential, and began to use no new one since. The audit log does not say
// who signed one: it is old if it was seen before all control planes signed by the new key.
func (r rotations) behind(uses []kubeapi.CredentialUse, k rotation.Key) []string {
	first := map[string]time.Time{}
	for _, u := range uses {
		if at, seen := first[u.Credential]; !seen || u.First.Before(at) {
			first[u.Credential] = u.First
		}
	}
	lastOld, newest := map[string]time.Time{}, map[string]time.Time{}
	for _, u := range uses {
		client := cmp.Or(u.Pod, u.User) + " (" + u.Program + " from " + u.From
		age, began := r.now.Sub(u.Last), first[u.Credential]
		switch old := began.Before(k.Since[rotation.Issued]); {
		case !old && began.After(newest[client]):
			newest[client] = began
		case !old || r.ownKubeconfig(u) || age >= lately || u.Pod != "" && age >= podsLately:
		case u.Last.After(lastOld[client]):
			lastOld[client] = u.Last
		}
	}
	var names []string
	for client, last := range lastOld {
		if last.After(newest[client]) {
			names = append(names, client+" at "+last.UTC().Format("2006-01-02 15:04 MST")+")")
		}
	}
	return names
}

// ownKubeconfig says that a request came by admin.conf on a control plane, which the rotation renews.
func (r rotations) ownKubeconfig(u kubeapi.CredentialUse) bool {
	return (u.User == "kubernetes-admin" || u.User == "kubernetes-super-admin") &&
		slices.ContainsFunc(r.cluster.With(v1alpha1.ControlPlane), func(h v1alpha1.Host) bool {
			// Where it is a load balancer, requests from anywhere come from it.
			return slices.Contains(h.InternalAddresses, u.From) && !r.cluster.HoldsVIP(h)
		})
}
