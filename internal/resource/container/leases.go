package container

import (
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// LeaseDir returns the directory in which the host-local plugin keeps one file for each leased address of a CNI
// network.
func LeaseDir(network string) string { return path.Join("/var/lib/cni/networks", network) }

// LeaseHolder returns the ID of the sandbox that holds an address lease, or "" if the file does not exist.
func LeaseHolder(env *resource.Env, lease string) (string, error) {
	text, err := resource.ReadIfExists(env, lease)
	id, _, _ := strings.Cut(string(text), "\n") // the second line is the Pod's interface name
	return strings.TrimSpace(id), err
}

// freeLeases deletes the leases of attachments whose network namespaces no longer exist. It does not need the plugin's
// lock, because the plugin changes an existing lease only when it is called for the holder.
func freeLeases(env *resource.Env, gone []attachment) error {
	sandboxes := map[string]bool{}
	dirs := map[string]bool{}
	for _, a := range gone {
		sandboxes[a.Sandbox] = true
		dirs[LeaseDir(a.Network)] = true
	}

	for dir := range dirs {
		names, err := resource.ListIfExists(env, dir)
		if err != nil {
			return err
		}

		for _, name := range names {
			holder, err := LeaseHolder(env, path.Join(dir, name))
			if err == nil && holder != "" && sandboxes[holder] {
				err = env.Files.Remove(path.Join(dir, name))
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
