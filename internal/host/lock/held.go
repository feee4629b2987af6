package lock

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// Held reports whether any process holds the lock. It reads the kernel's list of locks (proc_locks(5)), because a test
// with flock(2) could make a run that starts at the same moment fail. It returns false if the list is unreadable.
func (l File) Held() bool {
	var stat unix.Stat_t
	if unix.Stat(cmp.Or(l.Path, DefaultPath), &stat) != nil {
		return false
	}
	list, err := os.Open("/proc/locks")
	if err != nil {
		return false
	}
	defer func() { _ = list.Close() }()

	content, err := limited.ReadAll(list, limited.Records)
	device := uint64(stat.Dev) //nolint:unconvert // the type depends on the platform
	file := fmt.Sprintf("%02x:%02x:%d", unix.Major(device), unix.Minor(device), stat.Ino)
	return err == nil && slices.Contains(strings.Fields(string(content)), file)
}
