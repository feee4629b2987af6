package converge

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/rotation"
)

// This is what the keyring takes from the record of keys, where that has them.

// firstRecord makes that of a new cluster, if the cluster file asks for more than first generations of Kubewright's.
func (k *keyring) firstRecord(c *cluster.Cluster) (problems []plan.Finding) {
	for _, name := range rotation.Names() {
		problems = append(problems, unusableCA(c, name, time.Now())...)
	}
	if problems != nil {
		return problems
	}
	first, err := rotation.First(c.WantedKeys(), time.Now())
	if err != nil {
		return []plan.Finding{{Blocks: true, Message: "the keys of the cluster cannot be made: " + err.Error()}}
	}
	k.record.bring(first)
	k.state = first.State
	return nil
}

// takeRecorded fills in the keys that the record decides on. Only the configuration of encryption may be changed by
// hand, and only between rotations: it is what the hosts say then.
func (k *keyring) takeRecorded(hosts map[string]facts.Host, keys Keys) (problems []plan.Finding) {
	maps.Copy(k.digests, k.state.Files)
	maps.Copy(keys.Shared, k.state.Files)
	for name, key := range k.state.Keys {
		if name.CA() != "" && key.Recorded() {
			keys.Certificates[name.CA()] = key.Trust()
			delete(keys.Shared, name.Path())
			delete(keys.Shared, name.KeyPath())
		}
	}
	const path = rotation.EncryptionConfig
	for _, host := range slices.Sorted(maps.Keys(k.planes)) {
		switch digest := hosts[host].Kubernetes.Shared[path]; {
		case digest == "" || k.state.Knows(path, digest):
		case k.state.Key(rotation.Encryption).Stage == rotation.Done:
			delete(keys.Shared, path)
			delete(k.digests, path)
		default:
			problems = append(problems, plan.Finding{Blocks: true,
				Message: path + " was changed by hand on " + host + " while its key is being rotated",
				Remedy:  "Undo that change. If it brought a key, have all objects rewritten without that first"})
		}
	}
	return problems
}

// encrypts says whether API servers have a configuration of encryption now. The cluster file decides only where there
// is no sign of either: to leave it out wrongly would delete the key. saved are the files of a backup that is restored.
func encrypts(c *cluster.Cluster, hosts map[string]facts.Host, keys rotation.State, saved map[string][]byte) bool {
	const path = rotation.EncryptionConfig
	recorded, without := keys.Key(rotation.Encryption).Recorded(), saved != nil
	for _, h := range c.With(v1alpha1.ControlPlane) {
		k := hosts[h.Name].Kubernetes
		if digest := k.Shared[path]; digest != "" && !keys.Knows(path, digest) ||
			!recorded && k.Settings[facts.Encryption] != "" {
			return true
		}
		without = without || k.Formed && component.Serves(hosts[h.Name])
	}
	if recorded {
		return keys.Files[path] != ""
	}
	return saved[path] != nil || !without && c.Encrypts()
}

// recorded is the content of a file that the record decides on.
func (k *keyring) recorded(ctx context.Context, path string) ([]byte, error) {
	record, err := k.record.current(ctx)
	if err != nil {
		return nil, err
	}
	contents, err := record.Contents()
	return contents[path], err
}

// live is the content of any file of a key, with which its rotation begins; nil of encryption that there is not.
func (k *keyring) live(ctx context.Context, path string) ([]byte, error) {
	k.mu.Lock()
	known, digest := k.known, k.digests[path]
	k.mu.Unlock()
	for name, certificate := range known {
		if path == certificatePath(name) {
			return []byte(certificate), nil
		}
	}
	if path == rotation.EncryptionConfig && digest == "" {
		return nil, nil
	}
	return k.content(ctx, path)
}
