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

// Encode serializes a resource, probe or report.
func Encode[T interface{ ID() ID }](v T) (Encoded, error) {
	spec, err := json.Marshal(v)
	if err != nil {
		return Encoded{}, fmt.Errorf("encoding %s: %w", v.ID().Kind, err)
	}
	return Encoded{v.ID().Kind, spec}, nil
}
