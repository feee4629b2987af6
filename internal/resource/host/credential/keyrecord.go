package credential

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
)

// KeyRecord installs the rotation.Record on a control plane node. Its content is a secret that is generated on request,
// so planning generates no keys. The record is never replaced by an older one.
type KeyRecord struct {
	// Serial is the desired serial number of the record.
	Serial int `json:"serial"`
	// Moves describes the differences from the previous record, if they are known.
	Moves []resource.Change `json:"moves,omitempty"`
	// TokenReload delays the next stage, so that Pods can read the tokens that were just replaced.
	TokenReload time.Duration `json:"tokenReload,omitempty"`
}

// ID is named after the path.
func (KeyRecord) ID() resource.ID { return resource.ID{Kind: "key-record", Name: rotation.RecordPath} }

// Secrets returns the name of the record's content.
func (KeyRecord) Secrets() []string { return []string{rotation.RecordPath} }

func (KeyRecord) file() part { return part{"file", rotation.RecordPath, 0o600} }

// Observe reads the record's serial number.
func (k KeyRecord) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	content, err := k.file().observe(ctx, env, &o)
	if err != nil {
		return resource.Observed{}, err
	}
	r, err := rotation.Parse(content)
	if errors.Is(err, rotation.ErrLaterFormat) {
		return resource.Observed{}, err
	}
	if err != nil { // the plan is blocked unless most control plane nodes have an intact copy
		o.Values["serial"] = "damaged"
		return o, nil
	}

	if r.Serial > k.Serial {
		o.Blocked = "another run has changed the keys in the meantime; run the command again"
	}
	o.Values["serial"] = strconv.Itoa(r.Serial)
	return o, nil
}

func (k KeyRecord) current(o resource.Observed) bool {
	return o.Value("serial") == strconv.Itoa(k.Serial)
}

// Diff describes the changes to the keys.
func (k KeyRecord) Diff(o resource.Observed) []resource.Change {
	switch {
	case k.current(o):
		return k.file().changes(o)
	case len(k.Moves) > 0:
		return k.Moves
	}
	return []resource.Change{{What: "serial", Old: o.Value("serial"), New: strconv.Itoa(k.Serial)}}
}

// Apply writes the record.
func (k KeyRecord) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	if k.TokenReload > 0 && !k.current(o) {
		if err := k.awaitTokenReload(ctx, env); err != nil {
			return err
		}
	}
	content, err := env.Secret(ctx, k.ID(), rotation.RecordPath)
	if err != nil {
		return err
	}
	return k.file().write(ctx, env, o, content)
}

// awaitTokenReload waits for a fixed time, because nothing shows which token a program holds in memory.
func (k KeyRecord) awaitTokenReload(ctx context.Context, env *resource.Env) error {
	env.ReportProgress(fmt.Sprintf("waiting %s for Pods to read their new tokens", k.TokenReload))
	select {
	case <-time.After(k.TokenReload):
		return nil
	case <-env.Interrupted:
		return fmt.Errorf("stopped waiting for Pods to read their new tokens: %w", context.Canceled)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Undo removes the record. No copy of an earlier record is kept, because it would retain revoked keys.
func (KeyRecord) Undo(_ context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Files.Remove(rotation.RecordPath)
}
