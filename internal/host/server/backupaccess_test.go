package server

import (
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

func TestLogBackupAccess(t *testing.T) {
	t.Chdir(t.TempDir()) // socket paths are limited to about 100 bytes
	r := backupAccess{backup: "prod-1", by: protocol.Holder{Who: "jane\nroot", From: "laptop"},
		recovers: "secret/db in shop"}
	if err := logBackupAccess("log", r); err == nil {
		t.Error("no error without a journal")
	}

	journal, err := net.ListenPacket("unixgram", "log")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = journal.Close() }()

	if err := logBackupAccess("log", r); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 1024)
	n, _, err := journal.ReadFrom(got)
	want := fmt.Sprintf(`<85>kubewright[%d]: opening backup "prod-1" for user "jane\nroot" on workstation "laptop" `+
		`to recover "secret/db in shop"`, os.Getpid())
	if err != nil || string(got[:n]) != want {
		t.Errorf("got %s, %v; want %s", got[:n], err, want)
	}
}
