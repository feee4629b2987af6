package mount

import (
	"bytes"

	"github.com/moby/sys/mountinfo"
)

// parseMountTable parses proc_pid_mountinfo(5).
func parseMountTable(content []byte) ([]*mountinfo.Info, error) {
	return mountinfo.GetMountsFromReader(bytes.NewReader(content), nil)
}
