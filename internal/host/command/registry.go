package command

import (
	"context"
	"os"

	"github.com/kubewright/kubewright/internal/host/registry"
)

// serveRegistry runs the registry. The operand is the path of its settings.
func serveRegistry(ctx context.Context, operands []string) error {
	settings, err := registry.ReadSettings(operands[0])
	if err != nil {
		return err
	}
	return registry.Run(ctx, settings, os.Stderr)
}

// collectRegistryGarbage deletes unused blobs. The operand is the path of the registry's settings.
func collectRegistryGarbage(ctx context.Context, operands []string) error {
	settings, err := registry.ReadSettings(operands[0])
	if err != nil {
		return err
	}
	return registry.CollectGarbage(ctx, settings, os.Stderr)
}
