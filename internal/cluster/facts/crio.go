package facts

// CRIOUnit is the unit of CRI-O, in the bundle and in all packages.
const CRIOUnit = "crio.service"

// CRIO describes a host's CRI-O installation. It is zero if there is none.
type CRIO struct {
	// Bundled is true if Kubewright installed CRI-O, and External if it was installed by other means.
	Bundled  bool `json:"bundled,omitempty"`
	External bool `json:"external,omitempty"`
	// Skopeo reports whether the host has the program that loads images into an external CRI-O.
	Skopeo bool `json:"skopeo,omitempty"`

	// Unreachable explains why an external CRI-O does not answer. If it does answer, the following fields hold what it
	// reports.
	Unreachable   string `json:"unreachable,omitempty"`
	Minor         string `json:"minor,omitempty"` // "1.34"
	Root          string `json:"root,omitempty"`
	RunRoot       string `json:"runRoot,omitempty"`
	ImageStore    string `json:"imageStore,omitempty"`
	StorageDriver string `json:"storageDriver,omitempty"`
	CgroupDriver  string `json:"cgroupDriver,omitempty"`
	PauseImage    string `json:"pauseImage,omitempty"`
}
