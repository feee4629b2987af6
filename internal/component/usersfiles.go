package component

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// UsersFile returns a user-supplied file as a resource, and reports whether the host receives it.
func UsersFile(f cluster.File, h v1alpha1.Host) (file files.File, wanted bool) {
	if !f.IsFor(h) {
		return files.File{}, false
	}
	owner, group, _ := strings.Cut(f.Owner, ":")
	return files.File{
		Path: f.Path, Mode: f.Permissions(), Owner: owner, Group: group,
		Digest: resource.DigestOf(f.Content), Content: f.Content, Withheld: f.Unread,
		Secret: f.Permissions()&0o004 == 0, // plans do not show files that are not world-readable
		// An encrypted file has never been world-readable by default, so no application depends on that.
		KeepsExposedMode: f.Mode == "" && f.HasPrivateKey && !f.Decrypted,
	}, true
}

// DropIns returns the user-supplied files that a container runtime or kubelet unit reads at startup. They are written
// in that unit's step, so that the restart obeys the limit on disrupted hosts and a file that breaks the unit does not
// reach all hosts.
func DropIns(c *cluster.Cluster, h v1alpha1.Host, unit string) []files.File {
	var list []files.File
	for _, f := range c.Files {
		if !systemd.ReadsAtStart(unit, f.Path) || !c.HasKubelet(h) {
			continue
		}
		if file, wanted := UsersFile(f, h); wanted {
			list = append(list, file)
		}
	}
	return list
}

// IsDropIn reports whether the host's container runtime or kubelet reads the file at path at startup (see DropIns).
func IsDropIn(c *cluster.Cluster, h v1alpha1.Host, path string) bool {
	units := append(facts.RuntimeNamed(c.RuntimeOf(h).Name).Units(), systemd.KubeletUnit)
	return c.HasKubelet(h) && slices.ContainsFunc(units, func(u string) bool { return systemd.ReadsAtStart(u, path) })
}
