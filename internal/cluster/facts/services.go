package facts

// Services describes services of the host that can interfere with a cluster. A service counts if it is running or
// starts at boot.
type Services struct {
	NetworkManager bool `json:"networkManager,omitempty"`
	// CloudSetup lists the units of nm-cloud-setup, which adds routing rules on cloud instances.
	CloudSetup []string  `json:"cloudSetup,omitempty"`
	Fapolicyd  Fapolicyd `json:"fapolicyd,omitzero"`
}

// Fapolicyd describes the rules of fapolicyd, which denies the execution of untrusted files. The lists contain the path
// prefixes that rules allow without conditions, before the first rule that denies anything.
type Fapolicyd struct {
	// Enforcing is false if fapolicyd is not used, is permissive, or has only rules that allow.
	Enforcing bool `json:"enforcing,omitempty"`
	// Objects lists the prefixes of the files that any process may open and execute.
	Objects []string `json:"objects,omitempty"`
	// Subjects lists the prefixes of the binaries that may open and execute any file.
	Subjects []string `json:"subjects,omitempty"`
}

// The kernel modules that Host.MissingModules can list. The kernel loads them when a rule first needs them.
const (
	NftCompat = "nft_compat"
	IPSet     = "ip_set"
)
