package build

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
)

func TestDamagedBuildRecordCausesARebuild(t *testing.T) {
	store, err := bundle.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(store.Builds(), 0o700); err != nil {
		t.Fatal(err)
	}

	for content, want := range map[string]bool{"": false, `{"lay`: false, `{"later":1}`: true} {
		file := filepath.Join(store.Builds(), recordFileName("debian", "key"))
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if cached, err := loadRecord(store, "debian", "key", &collection{}); err != nil || cached != want {
			t.Errorf("loadRecord() of %q = %t, %v; want %t", content, cached, err, want)
		}
	}
}
