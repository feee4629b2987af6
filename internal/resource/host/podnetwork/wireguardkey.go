package podnetwork

import (
	"context"
	"fmt"
	"strings"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/kubewright/kubewright/internal/resource"
)

// WireGuardKey ensures that a file holds a WireGuard private key. The key is generated on the host, and is no part of
// any observation. flanneld would generate it too, but does not sync the file, and crashes on one that a power failure
// left empty. The file is deleted with its directory.
type WireGuardKey struct {
	Path string `json:"path"`
}

// ID is the path of the file.
func (k WireGuardKey) ID() resource.ID { return resource.ID{Kind: "wireguard-key", Name: k.Path} }

// Observe returns Absent if the file is missing or holds no key.
func (k WireGuardKey) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	text, err := resource.ReadIfExists(env, k.Path)
	_, invalid := wgtypes.ParseKey(string(text))
	return resource.PresentIf(invalid == nil), err
}

// Diff reports that a key will be generated.
func (WireGuardKey) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent, resource.Creation())
}

// Apply generates the key. A running flanneld keeps its previous key until it restarts.
func (k WireGuardKey) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	key, err := wgtypes.GeneratePrivateKey()
	if err != nil {
		return fmt.Errorf("generating a WireGuard key: %w", err)
	}
	return env.Files.Write(k.Path, resource.Attributes{Mode: 0o600}, strings.NewReader(key.String()))
}
