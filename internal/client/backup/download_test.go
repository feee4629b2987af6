package backup

import (
	"errors"
	"io"
	"syscall"
	"testing"
)

func TestDownloadTellsTheReceiversFailureFromTheSources(t *testing.T) {
	info := Info{Name: "b", Size: 4}
	reader, full := io.Pipe()
	_ = reader.CloseWithError(syscall.ENOSPC)
	err := info.Download(full, func(w io.Writer) error {
		_, err := io.WriteString(w, "data")
		return errors.New("reworded: " + err.Error())
	})
	if !errors.As(err, &SaveError{}) || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Download() onto a full disk = %v; want a SaveError with its cause", err)
	}

	err = info.Download(io.Discard, func(io.Writer) error { return syscall.EIO })
	if !errors.Is(err, syscall.EIO) || errors.As(err, &SaveError{}) {
		t.Errorf("Download() from a broken source = %v; want the source's error", err)
	}
}
