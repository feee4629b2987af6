package journal

import (
	"bufio"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/event"
)

func TestFullDiskIsReportedOnce(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	j := &Journal{file: full, w: bufio.NewWriter(full)}
	for range 3 {
		j.Record(event.Event{Kind: event.Note})
	}
	if !j.Failed() {
		t.Error("Failed() = false after a failed write")
	}
	if err := j.Close(); !errors.Is(err, syscall.ENOSPC) || strings.Contains(err.Error(), "\n") {
		t.Errorf("Close() = %v; want one line about the full disk", err)
	}
}
