package staticpod

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Mount is a file or directory of the host that a container sees at the same place.
type Mount struct {
	// Name of the volume.
	Name string
	// Path on the host and in the container.
	Path string
	// Type is what has to be there: corev1.HostPathDirectoryOrCreate.
	Type corev1.HostPathType
	// Writable says that the container may write to it.
	Writable bool
}

// With adds what a container does not see yet by the mounts that it has. The names of volumes come of the paths.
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
	return m.Path == other.Path || strings.HasPrefix(m.Path, other.Path+"/") && (other.Writable || !m.Writable)
}

// split makes volumes and their mounts, in the order of their names.
func split(mounts []Mount) ([]corev1.VolumeMount, []corev1.Volume) {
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
