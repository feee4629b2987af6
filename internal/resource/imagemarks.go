package resource

import (
	"maps"
	"slices"
	"strings"
)

// ImagesAnnotation on a Pod template holds its ImageMarks. It replaces the Pods when an image changes under the same
// name.
const ImagesAnnotation = "kubewright.dev/images"

// ImageMarks holds, by container name, a value that changes with the content of the container's image.
type ImageMarks map[string]string

// ParseImageMarks is the inverse of ImageMarks.String.
func ParseImageMarks(annotation string) ImageMarks {
	marks := ImageMarks{}
	for entry := range strings.SplitSeq(annotation, ",") {
		if container, mark, valid := strings.Cut(entry, "="); valid {
			marks[container] = mark
		}
	}
	return marks
}

// String returns the value of ImagesAnnotation, such as "kube-proxy=3f2a9c01b7de".
func (m ImageMarks) String() string {
	var entries []string
	for _, container := range slices.Sorted(maps.Keys(m)) {
		entries = append(entries, container+"="+m[container])
	}
	return strings.Join(entries, ",")
}
