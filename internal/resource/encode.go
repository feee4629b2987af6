package resource

import (
	"encoding/json"
	"fmt"
)

// Encoded is a resource, probe or report serialized for an agent.
type Encoded struct {
	Kind string          `json:"kind"`
	Spec json.RawMessage `json:"spec"`
}

// Encode serializes a resource.
func Encode(r Resource) (Encoded, error) { return encode(r.ID().Kind, r) }

// EncodeProbe serializes a probe.
func EncodeProbe(p Probe) (Encoded, error) { return encode(p.ID().Kind, p) }

// EncodeReport serializes a report.
func EncodeReport(r Report) (Encoded, error) { return encode(r.ID().Kind, r) }

func encode(kind string, v any) (Encoded, error) {
	spec, err := json.Marshal(v)
	if err != nil {
		return Encoded{}, fmt.Errorf("encoding %s: %w", kind, err)
	}
	return Encoded{kind, spec}, nil
}
