package v1alpha1

import "fmt"

// Mount is a host directory that is mounted at the same path in a control plane Pod.
type Mount struct {
	// Path of the directory; it is created if it is missing.
	Path string `json:"path"`
	// Writable mounts the directory read-write; false by default.
	Writable bool `json:"writable,omitempty"`
}

func (v *validation) checkMounts(field string, list []Mount) {
	for i, m := range list {
		if !isCleanAbsPath(m.Path) {
			v.wrongOrMissing(fmt.Sprintf("%s[%d].path", field, i), m.Path, "the absolute path of a directory")
		}
	}
}
