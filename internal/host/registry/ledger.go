package registry

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sync"

	"github.com/google/renameio/v2"
)

// ledger is this host's persistent state, with one file per key. An entry is recorded only after its image is
// completely stored.
type ledger struct {
	dir string

	mu      sync.RWMutex
	state   state
	version string // random value that changes on every write
}

// openLedger loads the ledger in dataDir, and creates it if necessary. It logs and skips damaged entries.
func openLedger(dataDir string, logger *log.Logger) (*ledger, error) {
	l := &ledger{dir: filepath.Join(dataDir, "entries-v1"), state: state{}, version: rand.Text()}
	if err := os.MkdirAll(l.dir, 0o700); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(l.dir) // after an error, the files that were listed are still loaded
	for _, f := range files {
		if filepath.Ext(f.Name()) != ".json" {
			continue // an interrupted write
		}
		var e entry
		if err := readJSON(filepath.Join(l.dir, f.Name()), &e); err != nil {
			logger.Printf("%v; the entry will be copied again if a peer has it", err)
			continue
		}
		l.state.merge(e)
	}
	return l, err
}

// record writes an entry and syncs it to disk. Callers must serialize their calls.
func (l *ledger) record(e entry) error {
	text, err := json.Marshal(e)
	if err != nil {
		return err
	}
	path := fmt.Sprintf("%s/%x.json", l.dir, sha256.Sum256([]byte(e.String())))
	if err := renameio.WriteFile(path, text, 0o600, renameio.WithTempDir(l.dir)); err != nil {
		return err
	}

	// The rename is durable only once the directory is synced.
	dir, err := os.Open(l.dir)
	if err != nil {
		return err
	}
	if err := errors.Join(dir.Sync(), dir.Close()); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	l.state[e.key] = e
	l.version = rand.Text()
	return nil
}

func (l *ledger) missing(theirs ...entry) []entry {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.state.missing(theirs)
}

// query selects ledger entries: those for specific references, those of one repository, or all.
type query struct {
	Repository string   `json:"repository,omitempty"`
	References []string `json:"references,omitempty"`
	// UnlessVersion is a ledger version that the caller already has. If it is still current, no entries are returned.
	UnlessVersion string `json:"unless,omitempty"`
}

// listing is the response to a query.
type listing struct {
	Version string  `json:"version"`
	Entries []entry `json:"entries"`
}

// list returns the ledger's version, and the entries that match a query, including those of deletes.
func (l *ledger) list(q query) listing {
	l.mu.RLock()
	defer l.mu.RUnlock()

	result := listing{Version: l.version}
	switch {
	case q.UnlessVersion == l.version: // the caller is up to date
	case len(q.References) > 0:
		for _, reference := range q.References {
			if e, ok := l.state[key{Repository: q.Repository, Reference: reference}]; ok {
				result.Entries = append(result.Entries, e)
			}
		}
	default:
		for _, e := range l.state {
			if q.Repository == "" || e.Repository == q.Repository {
				result.Entries = append(result.Entries, e)
			}
		}
	}
	return result
}
