package systemd

import (
	"path"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// ReadsAtStart reports whether a unit reads settings at startup from a file that users may add. It depends only on the
// unit's name, so it also works for units that the host recorded before the file was added.
func ReadsAtStart(unit, file string) bool {
	dropIns := "/etc/systemd/system/" + unit + ".d/*.conf"
	patterns := map[string][]string{
		"containerd.service": {dropIns, "/etc/containerd/conf.d/*.toml"},
		"crio.service":       {dropIns, "/etc/crio/crio.conf.d/*"},
		"docker.service":     {dropIns},
		"cri-docker.service": {dropIns},
		KubeletUnit:          {dropIns, "/etc/default/kubelet", "/etc/sysconfig/kubelet"},
	}
	own := file == KubeadmDropIn || file == CRIOPinned || path.Base(file) == MountsDropIn
	return !own && slices.ContainsFunc(patterns[unit], func(pattern string) bool {
		matches, _ := path.Match(pattern, file) // the patterns are valid
		return matches
	})
}

// KubeadmDropIn is the kubelet drop-in that Kubewright manages.
const KubeadmDropIn = "/etc/systemd/system/" + KubeletUnit + ".d/10-kubeadm.conf"

// MountsDropIn is the file name of the drop-ins that make units depend on mounts. Changing them needs no restart.
const MountsDropIn = "10-kubewright-mounts.conf"

// CRIOPinned is the CRI-O drop-in that Kubewright manages. CRI-O rereads it on reload.
const CRIOPinned = "/etc/crio/crio.conf.d/00-kubewright-pinned.conf"

// Reads reports whether the unit should be running and id is a file that it reads at startup (see ReadsAtStart).
func (u Unit) Reads(id resource.ID) bool {
	return u.Active && id.Kind == "file" && ReadsAtStart(u.Name, id.Name)
}
