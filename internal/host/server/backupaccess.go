package server

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// journalSocket is journald's syslog socket.
const journalSocket = "/run/systemd/journal/dev-log"

// logBackupAccess records in the system journal which user opens a backup. The cluster's audit log does not see
// requests to an opened backup, although they can read all of its Secrets. Values are quoted because the client
// supplies them.
func logBackupAccess(socket string, r *protocol.BackupRequest) error {
	const authprivNotice = 10<<3 | 5 // syslog facility and severity
	message := fmt.Sprintf("opening backup %q for user %q on workstation %q", r.Name, r.By.Who, r.By.From)
	if r.Recover != nil {
		message += fmt.Sprintf(" to recover %q", r.Recover.String())
	}

	c, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	if err = c.SetWriteDeadline(time.Now().Add(5 * time.Second)); err == nil {
		_, err = fmt.Fprintf(c, "<%d>kubewright[%d]: %s", authprivNotice, os.Getpid(), message)
	}
	return errors.Join(err, c.Close())
}
