package staticpod

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Mount is a host file or directory that is mounted at the same path in a container.
type Mount struct {
	// Name is the name of the volume.
	Name string
	// Path is the path on the host and in the container.
	Path string
	// Type is the hostPath type, such as corev1.HostPathDirectoryOrCreate.
	Type corev1.HostPathType
	// Writable is true if the container may write to the mount.
	Writable bool
}

// With returns has plus the mounts in more that it does not already cover. The added volumes are named after a hash of
// their paths.
func With(has []Mount, more ...Mount) []Mount {
	all := slices.Clone(has)
	for _, m := range more {
		if !slices.ContainsFunc(all, m.within) {
			sum := sha256.Sum256([]byte(m.Path))
			m.Name = fmt.Sprintf("extra-%x", sum[:4])
			all = append(all, m)
		}
	}
	return all
}

func (m Mount) within(other Mount) bool {
	return m.Path == other.Path || (strings.HasPrefix(m.Path, other.Path+"/") && (other.Writable || !m.Writable))
}

// mountsAndVolumes converts mounts into volume mounts and volumes, sorted by name.
func mountsAndVolumes(mounts []Mount) ([]corev1.VolumeMount, []corev1.Volume) {
	var inside []corev1.VolumeMount
	var outside []corev1.Volume
	for _, m := range slices.SortedFunc(slices.Values(mounts),
		func(a, b Mount) int { return cmp.Compare(a.Name, b.Name) }) {
		inside = append(inside, corev1.VolumeMount{Name: m.Name, MountPath: m.Path, ReadOnly: !m.Writable})
		outside = append(outside,
			corev1.Volume{Name: m.Name,
				VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: m.Path, Type: &m.Type}}})
	}
	return inside, outside
}
