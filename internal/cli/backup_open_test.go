package cli

import (
	"bytes"
	"os"
	"os/signal"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
)

func TestHangupRemovesTheKubeconfig(t *testing.T) {
	if signal.Ignored(syscall.SIGHUP) {
		t.Skip("SIGHUP is ignored, as under nohup")
	}
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	var stdout, stderr bytes.Buffer
	c := &cobra.Command{}
	c.SetContext(t.Context())
	c.SetOut(&stdout)
	c.SetErr(&stderr)

	// The shell sends SIGHUP to its parent, which is this test process.
	err := runInBackup(c, "prod-1", []byte("content"),
		[]string{"sh", "-c", `cat "$KUBECONFIG"; kill -HUP $PPID; exec sleep 30`})
	if err == nil || stdout.String() != "content" {
		t.Errorf("the command printed %q and returned %v; want it to be stopped", stdout.String(), err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("temporary files are left: %v, %v", left, err)
	}
}
