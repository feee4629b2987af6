package collected

import (
	"context"
	"errors"
	"fmt"

	"github.com/kubewright/kubewright/internal/resource"
)

// ManagedReport lists the images that apply maintains on a host. Its result is a Managed.
type ManagedReport struct{}

// Managed holds the names of the images that apply maintains on a host, by their origin.
type Managed struct {
	Bundled   []string `json:"bundled,omitempty"`
	Collected []string `json:"collected,omitempty"`
}

// ID returns the same ID on every host.
func (ManagedReport) ID() resource.ID { return resource.ID{Kind: "managed-images", Name: "runtime"} }

// Look reads the host's records, so that the workstation needs neither the bundle nor the collection.
func (ManagedReport) Look(_ context.Context, env *resource.Env) (Managed, error) {
	if env.Records == nil {
		return Managed{}, errors.New("only the agent can read the host's records")
	}
	recorded, err := env.Records.Installed()
	if err != nil {
		return Managed{}, fmt.Errorf("reading the host's records: %w", err)
	}

	managed := Managed{Collected: Recorded(env)}
	for _, r := range recorded {
		managed.Bundled = append(managed.Bundled, LoaderOf(r).names()...)
	}
	return managed, nil
}
