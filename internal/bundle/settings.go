package bundle

import "fmt"

// Settings lists the flags, feature gates and configuration fields that a component's binaries accept. They are queried
// from the binaries when the bundle is built and stored as the artifact's config blob, which early releases ignore.
type Settings struct {
	// Flags maps a program name ("kubelet") and a flag name without dashes to the flag.
	Flags map[string]map[string]Flag `json:"flags"`
	// Gates lists the feature gates, which are the same for all binaries of a component.
	Gates map[string]Gate `json:"gates"`
	// Configurations maps the kind of a configuration file ("KubeletConfiguration") to its fields.
	Configurations map[string]Fields `json:"configurations,omitempty"`
	// Partial is true if the settings were parsed from "--help" only. That output omits hidden flags and stable or
	// deprecated feature gates.
	Partial bool `json:"partial,omitempty"`
}

// Flag describes a command-line flag.
type Flag struct {
	Type    string `json:"type,omitempty"`    // as the program names it; empty for booleans or if unknown
	Default string `json:"default,omitempty"` // as the program prints it; empty for a zero value
	// Deprecated is the deprecation message, or empty if the flag is not deprecated.
	Deprecated string `json:"deprecated,omitempty"`
}

// Gate is a feature gate.
type Gate struct {
	Stage   string `json:"stage,omitempty"` // ALPHA, BETA, DEPRECATED, or empty if stable
	Default bool   `json:"default"`
	Locked  bool   `json:"locked,omitempty"` // a non-default value prevents the binary from starting
}

// Fields is the tree of fields in a configuration file. The key "*" matches any name.
type Fields map[string]Fields

// Settings returns the settings that a component's binaries accept, and the component's version. It returns nil if the
// bundle does not record them.
func (b *Bundle) Settings(component string) (s *Settings, version string) {
	for _, p := range b.Parts {
		if p.Component == component && p.Settings != nil {
			return p.Settings, p.Version
		}
	}
	return nil, ""
}

// readSettings loads the settings of a part, if they were recorded.
func (s *Store) readSettings(p *Part) error {
	if p.manifest.Config.MediaType != SettingsConfig {
		return nil
	}
	var settings Settings
	if err := s.readJSON(p.manifest.Config, &settings); err != nil {
		return fmt.Errorf("reading the recorded flags and feature gates: %w", err)
	}

	for _, flags := range settings.Flags {
		for _, f := range flags {
			if err := checkPrintable(f.Deprecated); err != nil { // printed to the user's terminal
				return err
			}
		}
	}
	p.Settings = &settings
	return nil
}
