package kinds_test

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// The first release (ff9a89e) wrote the entries in testdata/owned.json: credentials, and the other kinds that the
// agent's test for that release does not cover. A resource whose ID changed would be pruned as orphaned, together with
// the keys of a running cluster.
func TestOwnedByTheFirstRelease(t *testing.T) {
	text, err := os.ReadFile("testdata/owned.json")
	if err != nil {
		t.Fatal(err)
	}

	var entries []struct {
		ID       resource.ID
		Resource resource.Encoded
		Previous resource.Observed
	}
	if err := json.Unmarshal(text, &entries); err != nil || len(entries) == 0 {
		t.Fatalf("%d entries, %v", len(entries), err)
	}

	for _, e := range entries {
		t.Run(e.ID.String(), func(t *testing.T) {
			r, err := kinds.Decode(e.Resource)
			if err != nil {
				t.Fatal(err)
			}
			if r.ID() != e.ID {
				t.Errorf("its ID is now %s", r.ID())
			}

			u, ok := r.(resource.Undoer)
			if !ok {
				t.Fatal("the resource does not implement Undoer")
			}
			if k, ok := r.(resource.Keeper); ok {
				checkUndo(t, u, k.Keeps(), e.Previous)
			}
		})
	}
}

// checkUndo checks that the three files that existed before the first apply are restored, and that all others are
// removed.
func checkUndo(t *testing.T, u resource.Undoer, paths []string, previous resource.Observed) {
	t.Helper()
	env := hosttest.New("m1", nil).Env(nil)
	env.Kept = func(digest string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(digest)), nil }
	for _, p := range paths {
		if err := env.Files.Write(p, resource.Attributes{Mode: 0o600}, strings.NewReader("applied")); err != nil {
			t.Fatal(err)
		}
	}

	if err := u.Undo(t.Context(), env, previous); err != nil {
		t.Fatal(err)
	}

	for _, p := range paths {
		content, err := resource.ReadFile(env, p)
		switch path.Base(p) {
		case "admin.conf", "sa.key", "apiserver.key":
			if string(content) != resource.DigestOf([]byte("found\n")) {
				t.Errorf("%s is restored from %q, %v", p, content, err)
			}
			if i, err := env.Files.Stat(p); err != nil || i.Mode != 0o640 || i.Owner != "u" || i.Group != "g" {
				t.Errorf("%s is restored as %+v, %v", p, i, err)
			}
		default:
			if !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s is not removed: %v", p, err)
			}
		}
	}
}
