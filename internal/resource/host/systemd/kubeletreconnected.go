package systemd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// KubeletReconnected restarts a kubelet that started long before the first API server on its host. While the API is
// down, each of the kubelet's watches doubles its retry interval, up to a minute (client-go's reflector). Until its
// Node and the Services are read, the kubelet starts no Pod from the API. A restart reads them at once, and stops no
// container.
type KubeletReconnected struct {
	// Manifest is the path of the API server's manifest.
	Manifest string `json:"manifest"`
}

// harmlessLead is the longest time between the kubelet's start and the manifest that needs no restart. The kubelet's
// watches retry about 18 s after its start, and then only after about 37 s. An API server on a loaded host needs up to
// 8 s to accept connections.
const harmlessLead = 8 * time.Second

// ID is the same on every host.
func (KubeletReconnected) ID() resource.ID {
	return resource.ID{Kind: "kubelet-reconnected", Name: "kubelet"}
}

// Observe sets the value "early" if the kubelet started long before the manifest was written, or if there is no
// manifest yet. The state is always Present, because plans show no reason for creating an absent resource.
func (k KubeletReconnected) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	u, err := env.Systemd.Unit(ctx, KubeletUnit)
	if err != nil {
		return resource.Observed{}, fmt.Errorf("querying systemd for %s: %w", KubeletUnit, err)
	}
	_, err = env.Files.Stat(k.Manifest)
	early := errors.Is(err, fs.ErrNotExist) || resource.ModifiedSince(env, k.Manifest, u.Since.Add(harmlessLead))
	return resource.Observed{State: resource.Present, Values: map[string]string{"early": resource.YesNo(early)}}, nil
}

// Diff reports the restart. It disturbs nothing, because the node does not run workloads yet.
func (KubeletReconnected) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("early") == "yes", resource.Change{What: "connected", Old: "no", New: "yes",
		Why: "the new kubelet is restarted if it waited long for its API server"})
}

// Apply restarts the kubelet.
func (KubeletReconnected) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Systemd.Restart(ctx, KubeletUnit)
}
