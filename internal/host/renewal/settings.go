// Package renewal renews a host's certificates between applies. It runs on the host, and its only information about the
// cluster is the Settings that the last apply wrote.
package renewal

import (
	"encoding/json"
	"fmt"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/source"
	"github.com/kubewright/kubewright/internal/resource"
)

// SettingsPath is the file on a host that holds its Settings.
const SettingsPath = facts.RenewalFile

// Settings is the certificate renewal configuration of a host. It contains no secrets.
type Settings struct {
	Host string `json:"host"`
	// Certificates lists the resources to renew. Each implements resource.Certified.
	Certificates []resource.Encoded `json:"certificates"`
	// Readers lists the resources that use the certificates and restart after a renewal, in restart order.
	Readers []resource.Encoded `json:"readers,omitempty"`
	// Probes check that the readers are healthy after a restart.
	Probes []resource.Encoded `json:"probes,omitempty"`

	// Lock is set only on control plane nodes. Other hosts need no lock, because etcd reloads its certificates without
	// a restart.
	Lock *Lock `json:"lock,omitempty"`
	// APIServer is the API server's static Pod on a control plane node.
	APIServer resource.StaticPod `json:"apiServer,omitzero"`
	// Grants lists the certificates that a control plane node may sign for other hosts, by host name and resource ID.
	Grants map[string]map[string]pki.Request `json:"grants,omitempty"`
	// Sources lists the addresses from which each host may send signing requests. A host without CA keys has only its
	// own entry. The agent reads Grants and Sources back as facts.Signer. Without Sources, any address is accepted.
	Sources source.Addresses `json:"sources,omitempty"`
	// CopyHolders names the workers to which a control plane node sends backups. Without it, the workers that have
	// copies stay their holders.
	CopyHolders []string `json:"copyHolders,omitempty"`

	// Signers lists the control plane endpoints to which a host without CA keys sends signing requests:
	// "10.0.0.11:10270".
	Signers []string `json:"signers,omitempty"`
	// Identities lists the key pairs that the host may use to authenticate to the signers, as paths without the .crt or
	// .key suffix.
	Identities []string `json:"identities,omitempty"`
	// AsRegistry is true if Identities belong to a registry rather than an etcd member.
	AsRegistry bool `json:"asRegistry,omitempty"`
}

func readSettings(env *resource.Env) (s Settings, err error) {
	text, err := resource.ReadFile(env, SettingsPath)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		return s, fmt.Errorf("reading %s: %w; run \"kubewright apply\" to rewrite it", SettingsPath, err)
	}
	return s, nil
}

func decodeAll[T any](list []resource.Encoded, decode func(resource.Encoded) (T, error)) ([]T, error) {
	all, err := lists.TryMap(list, decode)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", SettingsPath, err)
	}
	return all, nil
}
