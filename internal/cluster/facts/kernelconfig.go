package facts

import "strings"

// SysctlConfPath is the file that "sysctl -p" reads, and that "sysctl --system" reads last.
const SysctlConfPath = "/etc/sysctl.conf"

// KernelConfig holds the host's own kernel configuration, which can undo the settings that Kubewright makes.
type KernelConfig struct {
	// SysctlD lists the files of the sysctl.d(5) directories in the order in which they are applied. It omits masked
	// files and those that Kubewright wrote.
	SysctlD []ConfigFile `json:"sysctlD,omitempty"`
	// SysctlConf is the file at SysctlConfPath.
	SysctlConf ConfigFile `json:"sysctlConf,omitzero"`
	// UFW is the file that ufw applies whenever it starts or reloads. It is empty unless ufw is enabled.
	UFW ConfigFile `json:"ufw,omitzero"`
	// DisabledModules lists the lines that keep kernel modules from loading. Their names use "_" instead of "-", and
	// their values are the directives, such as "blacklist".
	DisabledModules []ConfigFile `json:"disabledModules,omitempty"`
	// NoForwarding reports whether net.ipv4.ip_forward is currently 0.
	NoForwarding bool `json:"noForwarding,omitempty"`
	// NoIPv6Forwarding reports whether net.ipv6.conf.all.forwarding is currently 0.
	NoIPv6Forwarding bool `json:"noIPv6Forwarding,omitempty"`
}

// ConfigFile holds the settings of one file, in the order of its lines.
type ConfigFile struct {
	Path     string    `json:"path"`
	Settings []Setting `json:"settings,omitempty"`
}

// Setting is a line of a ConfigFile.
type Setting struct {
	Line int `json:"line"` // starts at 1
	// Name is a module, or a kernel parameter in dot notation, which may be a glob pattern.
	Name string `json:"name"`
	// Value is empty for a line that excludes a kernel parameter from glob patterns.
	Value string `json:"value,omitempty"`
	// Current reports whether the kernel parameter has this value now.
	Current bool `json:"current,omitempty"`
	// Managed reports whether the line is in a block that Kubewright wrote.
	Managed bool `json:"managed,omitempty"`
}

// DottedSysctl converts a parameter name from slash notation to dot notation. As in sysctl.d(5), dots within a
// slash-separated name become slashes.
func DottedSysctl(name string) string {
	i := strings.IndexAny(name, "./")
	if i < 0 || name[i] == '.' {
		return name
	}
	return strings.NewReplacer("/", ".", ".", "/").Replace(name)
}
