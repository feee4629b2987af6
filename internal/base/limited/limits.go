package limited

// The limits that several packages share. docs/reference/limits.md lists all limits.
const (
	// Key limits a password, a key, a certificate or a file of backup keys.
	Key = 1 * MiB
	// Settings limits a configuration file or a set of trusted certificates.
	Settings = 16 * MiB
	// Records limits a file that grows with the number of hosts or bundles, such as known_hosts or an inventory.
	Records = 64 * MiB
)
