package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// journalSocket is journald's syslog socket.
const journalSocket = "/run/systemd/journal/dev-log"

// backupAccess describes who opens a backup, and why.
type backupAccess struct {
	backup string
	by     protocol.Holder
	// recovers names the object to recover. It is empty if the user browses the backup.
	recovers string
}

// openLogged opens a backup in a store, and records the access in the journal.
func openLogged(ctx context.Context, host backup.Host, store string, access backupAccess) (*backup.Opened, error) {
	// A broken journal must not prevent a recovery.
	if err := logBackupAccess(journalSocket, access); err != nil {
		host.Say("warning: the journal did not record that this backup was opened: " + err.Error())
	}
	return host.OpenNamed(ctx, store, access.backup)
}

// logBackupAccess records in the system journal which user opens a backup. The cluster's audit log does not see
// requests to an opened backup, although they can read all of its Secrets. Values are quoted because the client
// supplies them.
func logBackupAccess(socket string, a backupAccess) error {
	const authprivNotice = 10<<3 | 5 // syslog facility and severity
	message := fmt.Sprintf("opening backup %q for user %q on workstation %q", a.backup, a.by.Who, a.by.From)
	if a.recovers != "" {
		message += fmt.Sprintf(" to recover %q", a.recovers)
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
