package bundle

import "fmt"

// Settings are what the binaries of a component accept, as they report it: recorded when the bundle is built,
// as the configuration of the artifact that holds them. Early releases read past that.
type Settings struct {
	// Flags by program ("kubelet") and by their names without dashes.
	Flags map[string]map[string]Flag `json:"flags"`
	// Gates are feature gates, which all binaries of a component have alike.
	Gates map[string]Gate `json:"gates"`
	// Configurations are the fields of configuration files, by kind ("KubeletConfiguration").
	Configurations map[string]Fields `json:"configurations,omitempty"`
	// Partial says that only "--help" was asked. It leaves out hidden flags, and gates that are stable or deprecated.
	Partial bool `json:"partial,omitempty"`
}

// Flag is a flag of a program.
type Flag struct {
	Type    string `json:"type,omitempty"`    // as the program calls it; empty of switches, and where it says none
	Default string `json:"default,omitempty"` // as the program writes it; empty for what is nothing, 0 or false
	// Deprecated is why it should not be given any more; empty of most.
	Deprecated string `json:"deprecated,omitempty"`
}

// Gate is a feature gate.
type Gate struct {
	Stage   string `json:"stage,omitempty"` // ALPHA, BETA, DEPRECATED; empty of stable ones
	Default bool   `json:"default"`
	Locked  bool   `json:"locked,omitempty"` // binaries do not start by another value than the default
}

// Fields are those of a configuration file, with those in them; one called * stands for any name.
type Fields map[string]Fields

// Settings are those of a component's binaries, with its version; nil in bundles that nobody recorded them in.
func (b *Bundle) Settings(component string) (s *Settings, version string) {
	for _, p := range b.Parts {
		if p.Component == component && p.Settings != nil {
			return p.Settings, p.Version
		}
	}
	return nil, ""
}

// readSettings reads those of a part, if they were recorded.
func (s *Store) readSettings(p *Part) error {
	if p.manifest.Config.MediaType != SettingsConfig {
		return nil
	}
	var settings Settings
	if err := s.readJSON(p.manifest.Config, &settings); err != nil {
		return fmt.Errorf("the settings that its binaries accept: %w", err)
	}
	for _, flags := range settings.Flags {
		for _, f := range flags {
			if err := printable(f.Deprecated); err != nil { // users see it
				return err
			}
		}
	}
	p.Settings = &settings
	return nil
}
