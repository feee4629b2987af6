package resource_test

import (
	"bytes"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// Callers rewrite the files that they read, so a truncated read would lose the rest of the file.
func TestReadIfExistsNeverTruncates(t *testing.T) {
	env := hosttest.New("m1", nil).Env(nil)
	if content, err := resource.ReadIfExists(env, "/etc/missing"); content != nil || err != nil {
		t.Errorf("a missing file reads as %q, %v", content, err)
	}

	for size, fits := range map[int]bool{1 << 20: true, 1<<20 + 1: false} {
		if err := env.Files.Write("/etc/f", resource.Attributes{}, bytes.NewReader(make([]byte, size))); err != nil {
			t.Fatal(err)
		}
		content, err := resource.ReadIfExists(env, "/etc/f")
		if (fits && (err != nil || len(content) != size)) || (!fits && (err == nil || content != nil)) {
			t.Errorf("a file of %d bytes reads as %d bytes, %v", size, len(content), err)
		}
	}
}
