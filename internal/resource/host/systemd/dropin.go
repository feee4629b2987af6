package systemd

import (
	"path"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/settings"
)

// ReadsAtStart reports whether a unit reads settings at startup from a file that users may add. It depends only on the
// unit's name, so it also works for units that the host recorded before the file was added.
func ReadsAtStart(unit, file string) bool {
	dropIns := "/etc/systemd/system/" + unit + ".d/*.conf"
	patterns := map[string][]string{
		"containerd.service": {dropIns, settings.ContainerdDropIns + "/*.toml"},
		"crio.service":       {dropIns, settings.CRIODropIns + "/*"},
		"docker.service":     {dropIns},
		"cri-docker.service": {dropIns},
		KubeletUnit:          {dropIns, "/etc/default/kubelet", "/etc/sysconfig/kubelet"},
	}

	managedByKubewright := file == KubeadmDropIn || file == CRIOPinned || path.Base(file) == MountsDropIn ||
		path.Base(file) == StartCopyDropIn
	return !managedByKubewright && slices.ContainsFunc(patterns[unit], func(pattern string) bool {
		matches, _ := path.Match(pattern, file) // the patterns are valid
		return matches
	})
}

// configDropIns returns the files in the drop-in directories of the container runtimes that a unit reads at startup.
func configDropIns(env *resource.Env, unit string) []string {
	var found []string
	for _, dir := range []string{settings.ContainerdDropIns, settings.CRIODropIns} {
		names, _ := env.Files.List(dir) // most hosts have neither
		for _, name := range names {
			if file := path.Join(dir, name); ReadsAtStart(unit, file) {
				found = append(found, file)
			}
		}
	}
	return found
}

// KubeadmDropIn is the kubelet drop-in that Kubewright manages.
const KubeadmDropIn = "/etc/systemd/system/" + KubeletUnit + ".d/10-kubeadm.conf"

// MountsDropIn is the file name of the drop-ins that make units depend on mounts. Changing them needs no restart.
const MountsDropIn = "10-kubewright-mounts.conf"

// CRIOPinned is the CRI-O drop-in that Kubewright manages. CRI-O rereads it on reload.
const CRIOPinned = settings.CRIODropIns + "/00-kubewright-pinned.conf"

// Reads reports whether the unit should be running and id is a file that it reads at startup (see ReadsAtStart).
func (u Unit) Reads(id resource.ID) bool {
	return u.Active && id.Kind == "file" && ReadsAtStart(u.Name, id.Name)
}
