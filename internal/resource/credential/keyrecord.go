package credential

import (
	"context"
	"strconv"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/rotation"
)

// KeyRecord is the rotation.Record of a control plane. Its content is a secret that is made when it is asked for, so a
// plan makes no keys. It never goes back.
type KeyRecord struct {
	// Serial is the one that it shall have.
	Serial int `json:"serial"`
	// Moves say how it differs from the one before, where that is known.
	Moves []resource.Change `json:"moves,omitempty"`
}

// ID is the path.
func (KeyRecord) ID() resource.ID { return resource.ID{Kind: "key-record", Name: rotation.RecordPath} }

// Secrets is its content.
func (KeyRecord) Secrets() []string { return []string{rotation.RecordPath} }

func (KeyRecord) file() part { return part{"file", rotation.RecordPath, 0o600} }

// Observe reads its serial.
func (k KeyRecord) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	content, err := k.file().observe(ctx, env, &o)
	if err != nil {
		return resource.Observed{}, err
	}
	r, err := rotation.Parse(content)
	if r.Serial > k.Serial {
		o.Blocked = "another run has gone on with the keys meanwhile; run this one again"
	}
	o.Values["serial"] = strconv.Itoa(r.Serial)
	return o, err
}

func (k KeyRecord) current(o resource.Observed) bool {
	return o.Value("serial") == strconv.Itoa(k.Serial)
}

// Diff says what happens to keys.
func (k KeyRecord) Diff(o resource.Observed) []resource.Change {
	switch {
	case k.current(o):
		return k.file().changes(o)
	case len(k.Moves) > 0:
		return k.Moves
	}
	return []resource.Change{{What: "serial", Old: o.Value("serial"), New: strconv.Itoa(k.Serial)}}
}

// Apply writes it.
func (k KeyRecord) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	content, err := env.Secret(ctx, k.ID(), rotation.RecordPath)
	if err != nil {
		return err
	}
	return k.file().write(ctx, env, o, content)
}

// Undo removes it. No copy of an earlier one is kept: that would keep keys that were shut out.
func (KeyRecord) Undo(_ context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Files.Remove(rotation.RecordPath)
}
