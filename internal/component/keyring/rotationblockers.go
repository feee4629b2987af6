package keyring

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/keyrotation"
)

const (
	// holdersTime is the time limit for a host to report the users of old keys. It reads up to a gigabyte of audit
	// logs.
	holdersTime = 2 * time.Minute
	// clientWindow is how long a client counts as active after its last API request. podWindow is the shorter limit for
	// Pods, because a Pod that rereads its token has a new token within that time.
	clientWindow = 7 * 24 * time.Hour
	podWindow    = time.Hour
)

// lockoutRisk describes which clients would lose access if a key rotation advanced to its next stage.
type lockoutRisk struct {
	certificates bool // clients with a certificate from the old Kubernetes CA
	tokens       bool // clients with a token signed by the old key
	oldTrust     bool // clients that trust only an old CA
	// kubelets that missed a stage of the kubelet CA: they reject the API servers, and still accept the old CA
	kubelets bool
}

// lockoutRisk returns the kinds of clients that the move m could lock out, and that it must therefore wait for.
func (r rotations) lockoutRisk(m rotation.Move) lockoutRisk {
	key := r.keys.State.Key(m.Name)
	switch {
	case m.Forgets(): // removes the bridge certificate, which links the new CA to earlier ones
		return lockoutRisk{oldTrust: m.Name == rotation.Kubernetes}
	case m.Expired || r.wanted.Keys[m.Name].Distrusts(key):
		return lockoutRisk{} // the users of an expired or compromised key are not waited for
	}

	// Old certificates and tokens are rejected from the stage Retiring. Servers present certificates from the new CA
	// from the stage Issuing, and a client that trusts only the old CA can verify them only through a bridge.
	return lockoutRisk{
		certificates: m.Name == rotation.Kubernetes && m.To == rotation.Retiring,
		tokens:       m.Name == rotation.ServiceAccounts && m.To == rotation.Retiring,
		oldTrust:     m.Name == rotation.Kubernetes && m.To == rotation.Issuing && key.Bridge == "",
		kubelets:     m.Name == rotation.Kubelet && m.To.Reached(rotation.Issuing),
	}
}

// needsReports reports whether the clients at risk can be found only by querying the hosts.
func (c lockoutRisk) needsReports() bool { return c.certificates || c.tokens || c.oldTrust }

// reports returns the queries for clients of old keys that each host must run before key rotations advance. The result
// is usually empty.
func (r rotations) reports() map[string][]resource.Report {
	byHost := map[string][]resource.Report{}
	ask := func(hosts []v1alpha1.Host, report resource.Report) {
		for _, h := range hosts {
			if _, answered := r.hosts[h.Name]; answered {
				byHost[h.Name] = append(byHost[h.Name], report)
			}
		}
	}

	executor := component.Executor(r.cluster, r.hosts) // the host that queries the API; "" if there is none
	// One API query, shared by all rotations, finds the objects that depend on an old key.
	var holders keyrotation.HoldersReport
	for _, name := range rotation.Names() {
		m, due := r.next(name)
		risk := r.lockoutRisk(m)
		key := r.keys.State.Key(name)
		if !due || !risk.needsReports() || executor == "" {
			continue
		}

		holders.API.Servers = r.cluster.APIServers(executor)
		if risk.oldTrust { // find CA bundles with an old CA, and Pods that started before the new CA was trusted
			holders.OldCAs = slices.Concat(key.Retired, pki.Digests([]byte(key.Old)))
			holders.NewCA = strings.Join(pki.Digests([]byte(key.New)), "")
			holders.Before = key.Since[rotation.Trusted]
			continue
		}

		// The users of old certificates and tokens are found in the audit logs of the control planes.
		lookBack := clientWindow
		if risk.tokens {
			lookBack = 24 * time.Hour // read only one day of the audit log: each Pod uses about thirty tokens a day
			holders.KeyID = pki.KeyID([]byte(key.New))
			ask(r.cluster.Nodes(), keyrotation.PodTokensReport{KeyID: holders.KeyID})
		}
		ask(r.cluster.With(v1alpha1.ControlPlane), keyrotation.CredentialsReport{AuditLog: controlplane.AuditLog,
			Since: key.Since[rotation.Issuing].Add(-lookBack), Tokens: risk.tokens})
	}

	if holders.API.Servers != nil { // set only if a rotation needs the query
		byHost[executor] = append(byHost[executor], holders)
	}
	return byHost
}

// rotationBlockers collects the reasons why a key rotation cannot advance to its next stage.
type rotationBlockers struct {
	move     rotation.Move
	findings []plan.Finding
}

// add records that the key rotation is waiting for the named hosts, clients or objects. It does nothing if the list is
// empty.
func (w *rotationBlockers) add(whom string, names []string, remedy string) {
	const most = 10
	if len(names) == 0 {
		return
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	list := words.Join(names, most)
	w.findings = append(w.findings, plan.Finding{Reason: condition.RotationWaiting, Remedy: remedy,
		Message: fmt.Sprintf("the rotation of %s is waiting for %s: %s", w.move.Name.Title(), whom, list)})
}

// blockers returns the reasons why a key rotation cannot advance to its next stage yet. A failed query for clients that
// still use the old key is also such a reason.
func (r rotations) blockers(m rotation.Move) []plan.Finding {
	const bringBack = "Bring the hosts back or remove them from the cluster file, then apply without skipping them"
	waits := &rotationBlockers{move: m}
	requiredHosts := r.cluster.With(v1alpha1.ControlPlane)

	// Wait for all etcd hosts too: etcd might later be recovered from a member that missed the re-encryption of the
	// objects.
	if m.Name == rotation.Etcd || (m.Name == rotation.Encryption && m.To == rotation.Retiring) {
		requiredHosts = slices.Concat(requiredHosts, r.cluster.MainEtcd().Hosts, r.cluster.EventsEtcd().Hosts)
	}
	waits.add("unreachable hosts", r.unreachable(requiredHosts), bringBack)
	var leaving []string // hosts being removed get no new keys, but keep serving until they are gone
	for _, l := range r.leaving {
		if l.Host != nil && len(l.Host.Kubernetes.Manifests) > 0 {
			leaving = append(leaving, l.Name)
		}
	}

	waits.add("hosts to be removed", leaving, "The rotation continues when they have been removed")
	waits.add("another rotation", r.precedingRotation(m), "The rotation continues when the other one has finished")
	risk := r.lockoutRisk(m)
	if waits.findings != nil || risk == (lockoutRisk{}) {
		return waits.findings // the rotation waits anyway, or cannot lock out any client
	}
	if risk.kubelets {
		waits.add("unreachable hosts", r.unreachable(lists.Filter(r.cluster.Hosts, r.cluster.HasKubelet)), bringBack)
	}
	if risk.needsReports() {
		waits.add("unreachable hosts", r.unreachable(r.cluster.Hosts), bringBack)
		r.addOldKeyUsers(waits, risk)
	}

	// Mention the way to skip the wait once, in the last finding.
	canDistrust := !m.Forgets() && m.Generation > 1 // the first kubelet CA has no predecessor
	if n := len(waits.findings); n > 0 && canDistrust {
		waits.findings[n-1].Remedy += ". To continue without waiting, run \"kubewright certificates distrust " +
			m.Name.Flag() + "\""
	}
	return waits.findings
}

func (r rotations) unreachable(hosts []v1alpha1.Host) (names []string) {
	for _, h := range hosts {
		if _, answered := r.hosts[h.Name]; !answered {
			names = append(names, h.Name)
		}
	}
	return names
}

// precedingRotation returns the key rotation, if any, that must finish before the move m. The result is empty or holds
// the title of one key.
func (r rotations) precedingRotation(m rotation.Move) []string {
	kubelet := r.keys.State.Key(rotation.Kubelet)
	kubernetesMove, kubernetesDue := r.next(rotation.Kubernetes)
	switch {
	case m.Name == rotation.Encryption && m.To == rotation.Retiring && r.urgent():
		// Objects are not re-encrypted while a stolen key is still valid, because a webhook that rejects one object
		// would keep that key valid.
		return []string{"the distrusted key"}
	case !m.Begins() || m.Expired: // a rotation in progress, or that of an expired CA, does not wait
	case m.Name == rotation.Kubelet && !kubelet.Recorded() && kubernetesDue && !kubernetesMove.Forgets():
		// The first kubelet CA takes over from the Kubernetes CA, so it waits until that CA's rotation has finished.
		return []string{rotation.Kubernetes.Title()}
	case m.Name == rotation.Kubernetes && kubelet.From == 0 && kubelet.Stage != rotation.Done:
		// Conversely, the Kubernetes CA waits while the first kubelet CA, whose From is 0, is being introduced.
		return []string{rotation.Kubelet.Title()}
	}
	return nil
}

// read decodes the result that a host returned for a report. If a reachable host has none, it returns the host with the
// cause.
func (r rotations) read[T any](host string, report resource.ReportOf[T], into *T) (failed []string) {
	if _, answered := r.hosts[host]; !answered {
		return nil
	}
	if why := r.found[host].Get(report, into); why != "" {
		return []string{host + " (" + why + ")"}
	}
	return nil
}

// addOldKeyUsers adds the clients and objects that still depend on the old key to the reasons why a key rotation must
// wait.
func (r rotations) addOldKeyUsers(blockers *rotationBlockers, risk lockoutRisk) {
	var holders keyrotation.Holders
	failedHosts := r.read(component.Executor(r.cluster, r.hosts), keyrotation.HoldersReport{}, &holders)
	if !blockers.move.Forgets() {
		unknownNodes := slices.DeleteFunc(holders.Nodes, func(node string) bool { return r.cluster.Host(node) != nil })
		blockers.add("nodes that are not in the cluster file", unknownNodes,
			"Their credentials cannot be checked: delete these nodes, and join them again after the rotation")
	}

	if risk.oldTrust {
		blockers.add("Pods that started before the new CA was trusted", holders.Pods,
			"Restart these Pods, then apply again")
		blockers.add("objects with a copy of the old CA", holders.Bundles, "Put "+rotation.Kubernetes.Path()+
			" into their caBundle, issue new certificates for their servers, then apply again")
	} else { // old certificates or tokens, whose users appear in the audit log
		var uses []keyrotation.CredentialUse
		for _, h := range r.cluster.With(v1alpha1.ControlPlane) {
			var onHost []keyrotation.CredentialUse
			if !r.cluster.Audit.Disabled {
				failedHosts = append(failedHosts,
					r.read(h.Name, keyrotation.CredentialsReport{Tokens: risk.tokens}, &onHost)...)
			}
			uses = append(uses, onHost...)
		}

		if r.cluster.Audit.Disabled { // the message reads "the rotation of ... is waiting for you: ..."
			blockers.add("you", []string{"the audit log is disabled, so users of the old key cannot be identified"},
				"Notify your users")
		}

		clients := "users with old kubeconfigs"
		remedy := "Unless their kubeconfigs have expired, ask these users to " +
			"run the same programs with new ones (\"kubewright kubeconfig\")"
		if risk.tokens {
			clients = "clients that use old tokens"
			remedy = "Restart the clients that read their token only once"
		}
		blockers.add(clients, r.staleClients(uses, r.keys.State.Key(blockers.move.Name)), remedy+", then apply again")
	}

	if risk.tokens {
		var pods []string
		for _, h := range r.cluster.Nodes() {
			var onHost []string
			failedHosts = append(failedHosts, r.read(h.Name, keyrotation.PodTokensReport{}, &onHost)...)
			pods = append(pods, onHost...)
		}
		blockers.add("Secrets with old tokens", holders.Secrets,
			"Remove data.token from each Secret, distribute the new token that replaces it, then apply again")
		blockers.add("Pods with old tokens", pods,
			"Kubelets usually renew the tokens within an hour; apply again after that")
	}
	blockers.add("hosts that could not report users of the old key", failedHosts, "Apply again")
}

// staleClients returns the clients that used an old credential and have not started using a new one since. The audit
// log does not record who signed a credential, so a credential counts as old if it first appeared before all control
// planes signed with the new key.
func (r rotations) staleClients(uses []keyrotation.CredentialUse, key rotation.Key) []string {
	firstUse := map[string]time.Time{} // by credential
	for _, u := range uses {
		if at, seen := firstUse[u.Credential]; !seen || u.First.Before(at) {
			firstUse[u.Credential] = u.First
		}
	}

	lastOldUse := map[string]time.Time{} // by client
	switchedAt := map[string]time.Time{} // by client: first use of its newest credential
	for _, u := range uses {
		client := cmp.Or(u.Pod, u.User) + " (" + u.Program + " from " + u.From // the parenthesis is closed below
		age := r.now.Sub(u.Last)
		inactive := age >= clientWindow || (u.Pod != "" && age >= podWindow)
		began := firstUse[u.Credential]
		isNewCredential := !began.Before(key.Since[rotation.Issued])
		switch {
		case isNewCredential:
			if began.After(switchedAt[client]) {
				switchedAt[client] = began
			}
		case r.isControlPlaneAdmin(u) || inactive:
			// This use of an old credential does not hold up the rotation.
		case u.Last.After(lastOldUse[client]):
			lastOldUse[client] = u.Last
		}
	}

	var names []string
	for client, last := range lastOldUse {
		if last.After(switchedAt[client]) {
			names = append(names, client+" at "+last.UTC().Format("2006-01-02 15:04 MST")+")")
		}
	}
	return names
}

// isControlPlaneAdmin reports whether a request used admin.conf on a control plane. The rotation renews that file
// itself.
func (r rotations) isControlPlaneAdmin(u keyrotation.CredentialUse) bool {
	return (u.User == "kubernetes-admin" || u.User == "kubernetes-super-admin") &&
		slices.ContainsFunc(r.cluster.With(v1alpha1.ControlPlane), func(h v1alpha1.Host) bool {
			// If the host is also a load balancer, requests from anywhere have its address as their source.
			return slices.Contains(h.InternalAddresses, u.From) && !r.cluster.HoldsVIP(h)
		})
}
