package server

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

func TestInstall(t *testing.T) {
	root := t.TempDir()
	home := filepath.Join(root, "lib", "agent")
	content := []byte("the program")
	sum := sha256.Sum256(content)
	digest := hex.EncodeToString(sum[:])
	upload := func() string {
		t.Helper()
		dir := filepath.Join(root, protocol.UploadPrefix+"1-x")
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "kubewright"), content,
			0o700)); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, "kubewright")
	}
	check := func(what string) {
		t.Helper()
		entries, err := os.ReadDir(home)
		if err != nil || len(entries) != 1 || entries[0].Name() != digest {
			t.Errorf("%s: the directory contains %v, %v", what, entries, err)
			return
		}

		info, err := entries[0].Info()
		if err != nil || info.Mode() != 0o755 {
			t.Errorf("%s: the cached binary is %v, %v; want mode 0755", what, info, err)
		}
		if b, err := os.ReadFile(filepath.Join(home, digest)); err != nil || string(b) != string(content) {
			t.Errorf("%s: the cached binary contains %q, %v", what, b, err)
		}
		if _, err := os.Stat(filepath.Join(root, protocol.UploadPrefix+"1-x")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: the upload directory remains: %v", what, err)
		}
	}
	program := upload()
	if err := install(t.Context(), program, program, home); err != nil {
		t.Fatal(err)
	}
	check("first install")
	for _, other := range []string{"0000", unfinished + "1"} {
		if err := os.WriteFile(filepath.Join(home, other), content, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := install(t.Context(), filepath.Join(home, digest), filepath.Join(home, digest), home); err != nil {
		t.Fatal(err)
	}
	check("already cached")
	if err := os.WriteFile(filepath.Join(home, digest), []byte("broken"), 0o755); err != nil {
		t.Fatal(err)
	}
	program = upload()
	if err := install(t.Context(), program, program, home); err != nil {
		t.Fatal(err)
	}
	check("over a corrupt binary")

	// Nothing happens while another process is installing.
	dir, err := os.Open(home)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = dir.Close() }()
	if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	program = upload()
	if err := install(t.Context(), program, program, home); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(program); err != nil {
		t.Errorf("the upload was removed while another process held the lock: %v", err)
	}
	if err := unix.Flock(int(dir.Fd()), unix.LOCK_UN); err != nil {
		t.Fatal(err)
	}
	// A canceled install leaves the previous state.
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := install(ended, program, program, home); !errors.Is(err, context.Canceled) {
		t.Errorf("install with a canceled context = %v", err)
	}
	if err := os.RemoveAll(filepath.Dir(program)); err != nil {
		t.Fatal(err)
	}
	check("after cancellation")
}
