// Package renewal is how a host renews its certificates between two applies. It runs on the host, and knows of the
// cluster only what the last apply wrote into its settings.
package renewal

import (
	"encoding/json"
	"fmt"

	"github.com/kubewright/kubewright/internal/agent"
	"github.com/kubewright/kubewright/internal/cluster/source"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// SettingsPath is where a host has its Settings.
const SettingsPath = agent.RenewalFile

// Settings are what a host is told. They hold no secrets.
type Settings struct {
	Host string `json:"host"`
	// Certificates are resources that are resource.Certified.
	Certificates []resource.Encoded `json:"certificates"`
	// Readers are the resources that these trigger, in the order in which they restart.
	Readers []resource.Encoded `json:"readers,omitempty"`
	// Probes prove the readers healthy.
	Probes []resource.Encoded `json:"probes,omitempty"`

	// Lock is that of control planes. Other hosts take none: etcd reloads its certificates.
	Lock *Lock `json:"lock,omitempty"`
	// APIServer is that of a control plane.
	APIServer resource.StaticPod `json:"apiServer,omitzero"`
	// Grants are what a control plane signs for others, by host and resource ID.
	Grants map[string]map[string]pki.Request `json:"grants,omitempty"`
	// Sources are the addresses that hosts may ask from. A host without CA keys has only its own entry. The agent
	// reads Grants and Sources back as facts.Signer.
	Sources source.Addresses `json:"sources,omitempty"`

	// Signers are the control planes that a host without CA keys asks: "10.0.0.11:10270".
	Signers []string `json:"signers,omitempty"`
	// Identities are the certificates that it may show them, by their paths without ending.
	Identities []string `json:"identities,omitempty"`
	// AsRegistry says that these are of a registry, not of an etcd member.
	AsRegistry bool `json:"asRegistry,omitempty"`
}

func readSettings(env *resource.Env) (s Settings, err error) {
	text, err := resource.ReadFile(env, SettingsPath)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		return s, fmt.Errorf("reading %s: %w; \"kubewright apply\" writes it again", SettingsPath, err)
	}
	return s, nil
}

func decodeAll[T any](list []resource.Encoded, decode func(resource.Encoded) (T, error)) ([]T, error) {
	all := make([]T, len(list))
	for i, e := range list {
		var err error
		if all[i], err = decode(e); err != nil {
			return nil, fmt.Errorf("reading %s: %w", SettingsPath, err)
		}
	}
	return all, nil
}
