package registry

import (
	"log"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDamagedEntryIsNamedAndRequestedFromPeers(t *testing.T) {
	stored := entry{key: key{Repository: "app", Reference: "v1"}, Digest: "sha256:a", Time: 1}
	for _, test := range []struct {
		name, content string
		damaged       bool
	}{
		{name: "empty", content: "", damaged: true},
		{name: "truncated", content: `{"repository":"app","refer`, damaged: true},
		{name: "newer", content: `{"repository":"app","reference":"v1","digest":"sha256:a","time":1,"later":true}`},
	} {
		t.Run(test.name, func(t *testing.T) {
			dataDir := t.TempDir()
			path := filepath.Join(dataDir, "entries-v1", "a.json")
			if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(test.content), 0o600); err != nil {
				t.Fatal(err)
			}

			var logged strings.Builder
			l, err := openLedger(dataDir, log.New(&logged, "", 0))
			if err != nil {
				t.Fatalf("the registry does not start: %v", err)
			}
			requested := len(l.missing(stored)) > 0
			if named := strings.Contains(logged.String(), path); requested != test.damaged || named != test.damaged {
				t.Errorf("the entry is requested: %t, and the log is %q; want both only for damage", requested, &logged)
			}
		})
	}
}
