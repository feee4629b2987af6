package files

import (
	"path"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// ownEntries returns patterns for the entries that Purge may delete, or nil if it may delete all.
//
// The user chooses runtime.root and etcd's data directories, and may keep other data in them, which must survive. The
// program that uses a directory is inferred from the directory's path and mode, because the records that earlier
// releases wrote on hosts hold nothing else.
func (d Directory) ownEntries() []string {
	if d.KubeletRoot {
		return []string{"pods", "plugins", "plugins_registry", "pod-resources", "pods-api", "checkpoints",
			"image_manager", "*_manager_state*", "*_pods_state*", "dra_health_state", "graceful_node_shutdown_state"}
	}

	// These directories have fixed paths, and are purged completely.
	if slices.Contains([]string{resource.Dir + "/backup", resource.Dir + "/backups", facts.BackupCopiesDir,
		"/var/lib/kubelet", "/var/log/kubernetes/audit", "/run/containerd", "/run/docker", "/run/nri", "/var/log/crio",
		"/var/lib/containers/cache", "/var/cache/containers", facts.WireGuardKeyDir}, d.Path) {
		return nil
	}

	switch d.Mode {
	case 0o700: // containerd or etcd
		return []string{
			"io.containerd.*", "tmpmounts", "kubewright-corrupt-*", "kubewright-rebuilding", "kubewright-spare-copy",
			"member", "member" + Aside + "*", ".restore", ".touch", // etcd
		}
	case 0o711: // CRI-O
		return []string{"overlay", "overlay-containers", "overlay-images", "overlay-layers", "storage.lock",
			"userns.lock", "defaultNetworkBackend", "artifacts", "extracted-artifacts", "kubewright-import"}
	case 0o710: // Docker
		return []string{"buildkit", "containerd", "containers", "engine-id", "image", "network", "overlay2", "plugins",
			"rootfs", "runtimes", "runtimes-old", "swarm", "tmp", "tmp-old", "trust", "volumes"}
	}
	return nil
}

// Purges reports whether Purge covers the entry with the given name.
func (d Directory) Purges(name string) bool {
	patterns := d.ownEntries()
	return name != lostAndFound && (patterns == nil || slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, name) // the patterns are valid
		return matches
	}))
}
