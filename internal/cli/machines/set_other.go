//go:build !linux

package machines

import (
	"errors"

	"github.com/kubewright/kubewright/internal/machines"
)

// Package cli stops the commands with an explanation before they call these functions.

func openSet(machines.Config) (Set, error) { return nil, errors.ErrUnsupported }

func boot() error { return errors.ErrUnsupported }
