package facts

// RegistryPasswordFile holds the generated password with which nodes pull from the cluster's own registry. Control
// plane and registry hosts have it.
const RegistryPasswordFile = "/var/lib/kubewright/registry-password"

// Registry describes who has access to the cluster's own registry.
type Registry struct {
	// NodePassword is the content of RegistryPasswordFile, or empty if that is missing or damaged. It is secret, so it
	// is not encoded with the other facts, which support bundles contain. The agent's protocol sends it separately.
	NodePassword string `json:"-"`
	// Installed reports whether the host has the registry's settings. The remaining fields come from them.
	Installed bool `json:"installed,omitempty"`
	// Public reports whether pulls need no login although no cluster file has said so.
	Public bool `json:"public,omitempty"`
	// UndecidedUsers lists the users who can push everywhere because they predate projects.
	UndecidedUsers []string `json:"undecidedUsers,omitempty"`
	// Mirrored lists the repositories in users' projects that only administrators may change.
	Mirrored []string `json:"mirrored,omitempty"`
}
