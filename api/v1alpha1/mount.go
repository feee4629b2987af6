package v1alpha1

import "fmt"

// Mount is a directory of the host that a program sees at the same path.
type Mount struct {
	// Path of the directory; it is created if it is missing.
	Path string `json:"path"`
	// Writable lets the program write there; false by default.
	Writable bool `json:"writable,omitempty"`
}

func (v *validation) checkMounts(field string, list []Mount) {
	for i, m := range list {
		if !isPlace(m.Path) {
			v.wrongOrMissing(fmt.Sprintf("%s[%d].path", field, i), m.Path, "the absolute path of a directory")
		}
	}
}
