//go:build !linux

package mount

import (
	"errors"

	"github.com/moby/sys/mountinfo"
)

// parseMountTable is never called, because only hosts read their mounts. The library has its parser only on Linux.
func parseMountTable([]byte) ([]*mountinfo.Info, error) { return nil, errors.ErrUnsupported }
