package systemd

import (
	"path"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// ReadsAtStart says whether a unit takes settings from a file that users may add. It goes by the unit's name alone, so
// it also holds of units that a host remembers from before the file came.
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

// KubeadmDropIn is the drop-in of the kubelet that is Kubewright's own.
const KubeadmDropIn = "/etc/systemd/system/" + KubeletUnit + ".d/10-kubeadm.conf"

// MountsDropIn is the name of the drop-ins that make units depend on mounts. They need no restart.
const MountsDropIn = "10-kubewright-mounts.conf"

// CRIOPinned is the drop-in of CRI-O that is Kubewright's own. A reload reads it.
const CRIOPinned = "/etc/crio/crio.conf.d/00-kubewright-pinned.conf"

// Reads says whether a resource is such a file of a unit that shall run.
func (u Unit) Reads(id resource.ID) bool {
	return u.Active && id.Kind == "file" && ReadsAtStart(u.Name, id.Name)
}
