package keyring

import (
	"cmp"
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
	"github.com/kubewright/kubewright/internal/resource/credential"
)

// Current returns the keys that the hosts have, or generated ones for a new cluster.
func (k *Keyring) Current(c *cluster.Cluster, hosts map[string]facts.Host) Keys {
	keys, findings := k.observe(c, hosts)
	keys.Findings = findings
	return keys
}

// observe determines which keys the hosts have. For a new cluster it generates keys in memory, so a plan that is not
// applied leaves no keys behind.
func (k *Keyring) observe(c *cluster.Cluster, hosts map[string]facts.Host) (Keys, []plan.Finding) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.at, k.digests, k.planes = map[string][]string{}, map[string]string{}, map[string]bool{}
	keys := Keys{Certificates: map[string]string{}, Shared: map[string]string{}}
	defer func() { k.caCertificates = maps.Clone(keys.Certificates) }()
	var problems []plan.Finding
	exists, unreachable := false, 0 // whether a cluster exists; number of unreachable control planes
	for _, h := range c.With(v1alpha1.ControlPlane) {
		k.planes[h.Name] = true
		if _, answered := hosts[h.Name]; !answered {
			unreachable++
		}
	}
	for _, f := range hosts {
		exists = exists || f.Kubernetes.Formed || f.Kubernetes.Etcd.Data && !inventory.EtcdBelongsToUser(c, f)
	}
	if k.state = k.record.observe(c,
		hosts); k.state.Serial == 0 && !exists && unreachable == 0 && k.backupFiles == nil {
		problems = k.firstRecord(c)
	}
	keys.State, keys.Encrypts = k.state, encrypts(c, hosts, k.state, k.backupFiles)
	problems = append(problems, k.fillFromRecord(hosts, keys)...)
	byContent := func(path string, found func(f facts.Host) string) (string, bool) {
		all := map[string][]string{}
		for _, name := range slices.Sorted(maps.Keys(hosts)) {
			if content := found(hosts[name]); content != "" {
				all[content] = append(all[content], name)
			}
		}
		if len(all) > 1 {
			var sides []string
			for _, content := range slices.SortedFunc(maps.Keys(all),
				func(a, b string) int { return cmp.Compare(all[a][0], all[b][0]) }) {
				sides = append(sides, strings.Join(all[content], ", "))
			}
			problems = append(problems,
				plan.Finding{Blocks: true,
					Message: fmt.Sprintf("%s differs between hosts: %s", path,
						strings.Join(sides, " versus ")),
					Remedy: "Find out which version belongs to the cluster. Move the other one away, together with " +
						"everything that it signed, or reset the hosts that have it"})
			return "", false
		}
		for content := range all {
			return content, true
		}
		return "", true
	}
	var lacking []string
	for _, name := range pki.CAs() {
		if keys.Certificates[name] != "" {
			continue
		}
		content, agree := byContent(credential.CACertificatePath(name),
			func(f facts.Host) string { return f.Kubernetes.CAs[name].Certificate })
		if !agree {
			continue
		}
		trusted := inventory.CoreHostHasCA(c, hosts, name)
		keyPath := credential.CAKeyPath(name)
		hasKey := k.backupFiles[keyPath] != nil || k.fresh[keyPath] != nil
		if content == "" || !trusted && hasKey {
			lacking = append(lacking, credential.CACertificatePath(name))
			continue
		}
		keys.Certificates[name] = content
		for _, h := range slices.Sorted(maps.Keys(k.planes)) {
			if hosts[h].Kubernetes.CAs[name].Key {
				k.at[keyPath] = append(k.at[keyPath], h)
			}
		}
		if len(k.at[keyPath]) == 0 && !hasKey {
			problems = append(problems, plan.Finding{Blocks: unreachable == 0 || !trusted,
				Message: fmt.Sprintf("the private key of the CA %s is missing on all reachable control planes", name),
				Remedy:  "Bring the unreachable control planes back, or restore " + keyPath + " from your own copy"})
		}
	}
	needsBackupKey := false
	for _, path := range credential.SharedFiles() {
		if keys.Shared[path] != "" || path == credential.EncryptionConfig && !keys.Encrypts {
			continue
		}
		digest, agree := byContent(path, func(f facts.Host) string { return f.Kubernetes.Shared[path] })
		if !agree {
			continue
		}
		if digest == "" && path == credential.BackupKey && k.backupFiles[path] == nil && (exists || unreachable > 0) {
			needsBackupKey = true // the cluster may predate the backup feature
			continue
		}
		if digest == "" {
			lacking = append(lacking, path)
			continue
		}
		keys.Shared[path], k.digests[path] = digest, digest
		for _, h := range slices.Sorted(maps.Keys(k.planes)) {
			if hosts[h].Kubernetes.Shared[path] == digest {
				k.at[path] = append(k.at[path], h)
			}
		}
	}
	lacking = k.fillFromBackup(lacking, keys)
	switch {
	// generate the backup key only if no unreachable host could have one
	case len(lacking) == 0 && needsBackupKey && unreachable == 0:
		digest, err := k.makeBackupKey()
		if err != nil {
			return keys, append(problems, plan.Finding{Blocks: true, Message: "cannot generate the backup key: " +
				err.Error()})
		}
		keys.Shared[credential.BackupKey], k.digests[credential.BackupKey] = digest, digest
		return keys, problems
	case len(lacking) == 0:
		return keys, problems
	case exists || unreachable > 0:
		problems = append(problems, plan.Finding{Blocks: true, Message: missingMessage(lacking, exists, unreachable),
			Remedy: missingRemedy(unreachable)})
		return keys, problems
	}
	if err := k.makeFresh(c); err != nil {
		return keys, append(problems, plan.Finding{Blocks: true, Message: "cannot generate the cluster's keys: " +
			err.Error()})
	}
	for _, path := range lacking {
		k.files[path] = k.fresh[path]
		if name, ok := strings.CutSuffix(strings.TrimPrefix(path, credential.PKIDir+"/"), ".crt"); ok {
			keys.Certificates[name] = string(k.fresh[path])
			k.files[credential.CAKeyPath(name)] = k.fresh[credential.CAKeyPath(name)]
			continue
		}
		digest := resource.DigestOf(k.fresh[path])
		keys.Shared[path], k.digests[path] = digest, digest
	}
	return keys, problems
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
