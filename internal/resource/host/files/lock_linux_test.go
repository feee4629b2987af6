package files

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/gofrs/flock"
)

func TestLockWaitsForOtherHolder(t *testing.T) {
	root := t.TempDir()
	l, err := NewLocal(root)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()

	other := flock.New(filepath.Join(root, "lock"))
	if err := other.Lock(); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := l.Lock(ctx, "/lock"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("while the lock is held: got %v; want a timeout", err)
	}
	if err := other.Close(); err != nil {
		t.Fatal(err)
	}

	unlock, err := l.Lock(t.Context(), "/lock")
	if err != nil {
		t.Fatal(err)
	}
	unlock()
}
