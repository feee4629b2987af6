package component

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// UsersFile is a file of the user's as a resource, and whether a host is to have it.
func UsersFile(f cluster.File, h v1alpha1.Host) (file files.File, wanted bool) {
	if !f.IsFor(h) {
		return files.File{}, false
	}
	owner, group, _ := strings.Cut(f.Owner, ":")
	return files.File{
		Path: f.Path, Mode: f.Permissions(), Owner: owner, Group: group,
		Digest: resource.DigestOf(f.Content), Content: f.Content,
		Secret: f.Permissions()&0o004 == 0, // what not everybody there may read is nothing for plans
	}, true
}

// DropIns are the user's files that the runtime or the kubelet reads when it starts. They are written in the step of
// that unit: it is restarted by its group's rule, and a file that breaks it does not reach all hosts.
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

// IsDropIn says whether a path is of one of those.
func IsDropIn(c *cluster.Cluster, h v1alpha1.Host, path string) bool {
	units := append(facts.RuntimeNamed(c.RuntimeOf(h).Name).Units(), systemd.KubeletUnit)
	return c.HasKubelet(h) && slices.ContainsFunc(units, func(u string) bool { return systemd.ReadsAtStart(u, path) })
}
