package keyring

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// observation holds the intermediate results of Current.
type observation struct {
	cluster        *cluster.Cluster
	hosts          map[string]facts.Host
	keys           Keys
	exists         bool     // whether a cluster exists
	unreachable    int      // number of unreachable control planes
	lacking        []string // paths of the files that no host has
	needsBackupKey bool
}

// Current returns the keys that the hosts have. For a new cluster it generates keys in memory, so a plan that is not
// applied leaves no keys behind.
func (k *Keyring) Current(c *cluster.Cluster, hosts map[string]facts.Host) Keys {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.holders = map[string][]string{}
	k.digests = map[string]string{}
	k.controlPlanes = map[string]bool{}
	o := &observation{cluster: c, hosts: hosts,
		keys: Keys{Certificates: map[string]string{}, Shared: map[string]string{}}}
	for _, h := range c.With(v1alpha1.ControlPlane) {
		k.controlPlanes[h.Name] = true
		if _, answered := hosts[h.Name]; !answered {
			o.unreachable++
		}
	}

	// etcd data also proves that a cluster exists, unless it belongs to an etcd that the user runs.
	for _, f := range hosts {
		o.exists = o.exists || f.Kubernetes.Formed || (f.Kubernetes.Etcd.Data && !inventory.EtcdBelongsToUser(c, f))
	}

	k.observeRecord(o)
	k.observeCAs(o)
	k.observeSharedFiles(o)
	o.lacking = k.fillFromBackup(o.lacking, o.keys)
	o.keys.Findings = append(o.keys.Findings, k.generateMissing(o)...)
	k.caCertificates = maps.Clone(o.keys.Certificates)
	if c.HasRegistry() {
		k.nodePassword = cmp.Or(k.nodePassword, rand.Text())
		o.keys.NewNodePassword = k.nodePassword
	}
	return o.keys
}

// observeRecord takes the keys that the key record lists, and starts the record of a new cluster.
func (k *Keyring) observeRecord(o *observation) {
	k.state = k.record.observe(o.cluster, o.hosts)
	if k.state.Serial == 0 && !o.exists && o.unreachable == 0 && k.backupFiles == nil {
		o.keys.Findings = k.firstRecord(o.cluster)
	}
	o.keys.State, o.keys.Encrypts = k.state, encrypts(o.cluster, o.hosts, k.state, k.backupFiles)
	o.keys.Findings = append(o.keys.Findings, k.fillFromRecord(o.hosts, o.keys)...)
}

// agreedContent returns the content of a file, or "" if no host has it. If the hosts disagree, it adds a finding and
// returns false. The function contentOn returns the content, or its digest, from a host's facts.
func (o *observation) agreedContent(path string, contentOn func(f facts.Host) string) (string, bool) {
	hostsByContent := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(o.hosts)) {
		if content := contentOn(o.hosts[name]); content != "" {
			hostsByContent[content] = append(hostsByContent[content], name)
		}
	}

	if len(hostsByContent) > 1 {
		var hostLists []string
		for _, content := range slices.SortedFunc(maps.Keys(hostsByContent),
			func(a, b string) int { return cmp.Compare(hostsByContent[a][0], hostsByContent[b][0]) }) {
			hostLists = append(hostLists, strings.Join(hostsByContent[content], ", "))
		}
		o.keys.Findings = append(o.keys.Findings,
			plan.Finding{Severity: plan.Error,
				Message: fmt.Sprintf("%s differs between hosts: %s", path,
					strings.Join(hostLists, " versus ")),
				Remedy: "Find out which version belongs to the cluster. Move the other one away, together with " +
					"everything that it signed, or reset the hosts that have it"})
		return "", false
	}

	for content := range hostsByContent { // at most one entry
		return content, true
	}
	return "", true
}

// observeCAs finds the CAs that the record does not list, and the hosts that have their keys.
func (k *Keyring) observeCAs(o *observation) {
	for _, name := range pki.CAs() {
		if o.keys.Certificates[name] != "" || (name == pki.Etcd && o.lacksEtcdCA()) {
			continue
		}
		k.observeCA(o, name)
	}
}

// observeCA records the certificate of a CA and the control planes that have its key, or that the CA is missing.
func (k *Keyring) observeCA(o *observation, name string) {
	certificate, agree := o.agreedContent(credential.CACertificatePath(name),
		func(f facts.Host) string { return f.Kubernetes.CAs[name].Certificate })
	if !agree {
		return
	}

	onCoreHost := inventory.CoreHostHasCA(o.cluster, o.hosts, name)
	keyPath := credential.CAKeyPath(name)
	hasLocalKey := k.backupFiles[keyPath] != nil || k.fresh[keyPath] != nil
	// Treat the CA as missing if no host has its certificate. Do the same if no control plane or etcd host has it and
	// the workstation has a key for this CA, so that the CA from the backup, or the generated one, is used.
	if certificate == "" || (!onCoreHost && hasLocalKey) {
		o.lacking = append(o.lacking, credential.CACertificatePath(name))
		return
	}

	o.keys.Certificates[name] = certificate
	for _, h := range slices.Sorted(maps.Keys(k.controlPlanes)) {
		if o.hosts[h].Kubernetes.CAs[name].Key {
			k.holders[keyPath] = append(k.holders[keyPath], h)
		}
	}

	if len(k.holders[keyPath]) == 0 && !hasLocalKey {
		mayBeOnUnreachableHost := o.unreachable > 0 && onCoreHost
		o.keys.Findings = append(o.keys.Findings, plan.Finding{Severity: plan.ErrorIf(!mayBeOnUnreachableHost),
			Message: fmt.Sprintf("the private key of the CA %s is missing on all reachable control planes", name),
			Remedy:  "Bring the unreachable control planes back, or restore " + keyPath + " from your own copy"})
	}
}

// lacksEtcdCA reports whether the cluster neither has nor needs an etcd CA. With an external etcd, kubeadm creates
// none, and the file in its place belongs to the user.
func (o *observation) lacksEtcdCA() bool {
	hasKey := func(h v1alpha1.Host) bool { return o.hosts[h.Name].Kubernetes.CAs[pki.Etcd].Key }
	return o.exists && o.cluster.Etcd.External.Wanted() &&
		!slices.ContainsFunc(o.cluster.With(v1alpha1.ControlPlane), hasKey)
}

// observeSharedFiles records the digest of each file other than a CA that control planes share, and the control planes
// that have it. It adds the files that no host has to o.lacking.
func (k *Keyring) observeSharedFiles(o *observation) {
	for _, path := range credential.SharedFiles() {
		if o.keys.Shared[path] != "" || (path == credential.EncryptionConfig && !o.keys.Encrypts) {
			continue // already known from the key record, or not needed
		}

		digest, agree := o.agreedContent(path, func(f facts.Host) string { return f.Kubernetes.Shared[path] })
		if !agree {
			continue // agreedContent has reported it
		}
		clusterMayExist := o.exists || o.unreachable > 0
		if digest == "" && path == credential.BackupKey && k.backupFiles[path] == nil && clusterMayExist {
			o.needsBackupKey = true // the cluster may predate the backup feature
			continue
		}
		if digest == "" {
			o.lacking = append(o.lacking, path)
			continue
		}

		o.keys.Shared[path] = digest
		k.digests[path] = digest
		for _, h := range slices.Sorted(maps.Keys(k.controlPlanes)) {
			if o.hosts[h].Kubernetes.Shared[path] == digest {
				k.holders[path] = append(k.holders[path], h)
			}
		}
	}
}

// generateMissing generates the keys that neither a host nor the backup has, or returns why it must not.
func (k *Keyring) generateMissing(o *observation) []plan.Finding {
	switch {
	// Only the backup key is missing, as in a cluster that predates backups. It is safe to generate that key if no
	// unreachable host could have one.
	case len(o.lacking) == 0 && o.needsBackupKey && o.unreachable == 0:
		digest, err := k.makeBackupKey()
		if err != nil {
			return []plan.Finding{{Severity: plan.Error, Message: "cannot generate the backup key: " +
				err.Error()}}
		}
		o.keys.Shared[credential.BackupKey] = digest
		k.digests[credential.BackupKey] = digest
		return nil
	case len(o.lacking) == 0:
		return nil
	case o.exists || o.unreachable > 0: // new keys would not match those of a cluster that exists, or may exist
		return []plan.Finding{{Severity: plan.Error, Message: missingMessage(o.lacking, o.exists, o.unreachable),
			Remedy: missingRemedy(o.unreachable)}}
	}

	// All control planes are reachable and no cluster exists, so it is safe to generate keys.
	if err := k.makeFresh(o.cluster); err != nil {
		return []plan.Finding{{Severity: plan.Error, Message: "cannot generate the cluster's keys: " +
			err.Error()}}
	}

	for _, path := range o.lacking {
		k.files[path] = k.fresh[path]
		// A .crt file is the certificate of a CA, which comes with its key.
		if name, ok := strings.CutSuffix(strings.TrimPrefix(path, credential.PKIDir+"/"), ".crt"); ok {
			o.keys.Certificates[name] = string(k.fresh[path])
			k.files[credential.CAKeyPath(name)] = k.fresh[credential.CAKeyPath(name)]
			continue
		}
		digest := resource.DigestOf(k.fresh[path])
		o.keys.Shared[path] = digest
		k.digests[path] = digest
	}
	return nil
}

func missingMessage(lacking []string, exists bool, unreachable int) string {
	if exists {
		return fmt.Sprintf("the cluster already exists, but key material is missing on all reachable control "+
			"planes: %s",
			strings.Join(lacking, ", "))
	}
	return fmt.Sprintf(
		"cannot tell whether the cluster already has keys: no reachable control plane has %s (unreachable control "+
			"planes: %d)", strings.Join(lacking, ", "), unreachable)
}

func missingRemedy(unreachable int) string {
	if unreachable > 0 {
		return "Bring the unreachable control planes back or remove them from the cluster file, then run the " +
			"command again"
	}
	return "Restore the files from your own copy. Kubewright does not generate new ones, because they would not " +
		"work with the existing cluster"
}
