package scan

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
)

// maxDatabase limits the archive of a database, and the total size of its advisories.
const maxDatabase = 256 * limited.MiB

// Database is a copy of the Go vulnerability database.
type Database struct {
	Source     string    `json:"source"`            // a path, or a URL without credentials
	Advisories int       `json:"advisories"`        // not counting withdrawn ones
	Modified   time.Time `json:"modified,omitzero"` // zero if the data has no dates
	Ignored    []string  `json:"ignored,omitempty"` // Go IDs of the advisories that scans skip

	entries []*entry
}

// Load reads a database from a URL, a zip archive or a directory. It accepts the layout of DefaultDatabase, that of the
// module golang.org/x/vulndb, and a plain directory of advisories.
func Load(ctx context.Context, source string) (*Database, error) {
	var files fs.FS
	var err error
	if strings.Contains(source, "://") {
		files, err = download(ctx, source)
		source = withoutCredentials(source)
	} else {
		files, err = openLocal(source)
	}

	db := &Database{Source: source}
	if err == nil {
		err = db.read(files)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the vulnerability database %s: %w. Download %s/%s on a computer with "+
			"internet access, and pass that file with --db", source, err, DefaultDatabase, archiveName)
	}
	return db, nil
}

func openLocal(name string) (fs.FS, error) {
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return os.DirFS(name), nil
	}
	archive, err := limited.ReadFile(name, maxDatabase)
	if err != nil {
		return nil, err
	}
	return zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
}

// read adds the advisories in files to the database, except for withdrawn ones, and sets its date to that of the latest
// change. It fails if their total size exceeds maxDatabase.
func (db *Database) read(files fs.FS) error {
	names, err := advisoryFiles(files)
	if err != nil {
		return err
	}
	// The advisories in the module golang.org/x/vulndb have no dates, so start with the commit time in their path.
	db.Modified = moduleTime(filepath.Join(db.Source, names[0]))
	bytesLeft := maxDatabase
	for _, name := range names {
		content, err := readFile(files, name)
		if err != nil {
			return err
		}
		bytesLeft -= limited.Size(len(content))
		if bytesLeft < 0 {
			return limited.TooLargeError{Limit: maxDatabase}
		}

		advisory, err := parseEntry(content)
		if err != nil {
			return fmt.Errorf("%q: %w", name, err)
		}
		if advisory.Modified.After(db.Modified) {
			db.Modified = advisory.Modified
		}
		if advisory.Withdrawn.IsZero() {
			db.entries = append(db.entries, advisory)
		}
	}

	db.Advisories = len(db.entries)
	return nil
}

// advisoryFiles returns the names of the advisories, at least one. It follows the index if there is one, so that an
// incomplete copy causes an error.
func advisoryFiles(files fs.FS) ([]string, error) {
	const indexName = "index/vulns.json"
	var index []Advisory
	content, err := readFile(files, indexName)
	if err == nil {
		err = json.Unmarshal(content, &index)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", indexName, err)
	}
	if len(index) > 0 {
		return lists.Map(index, func(a Advisory) string { return "ID/" + a.ID + ".json" }), nil
	}

	// Without an index, try the layouts of vuln.go.dev, the vulndb module, its zip file, and a plain directory.
	for _, dir := range []string{"ID/", "data/osv/", "golang.org/x/vulndb@*/data/osv/", ""} {
		if names, err := fs.Glob(files, dir+"GO-*.json"); err != nil || len(names) > 0 {
			return names, err
		}
	}
	return nil, errors.New("it contains no advisories")
}

func readFile(files fs.FS, name string) ([]byte, error) {
	f, err := files.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	content, err := limited.ReadAll(f, limited.Settings)
	if err != nil {
		return nil, fmt.Errorf("%q: %w", name, err)
	}
	return content, nil
}

var moduleVersion = regexp.MustCompile(`vulndb@v0\.0\.0-(\d{14})-`)

// moduleTime returns the commit time in the path of a file of golang.org/x/vulndb, whose advisories have no dates. It
// returns zero for other paths. A file's modification time would only tell when it was copied.
func moduleTime(path string) (committed time.Time) {
	if m := moduleVersion.FindStringSubmatch(path); m != nil {
		committed, _ = time.Parse("20060102150405", m[1]) // zero if invalid
	}
	return committed
}

// Select limits scans to the advisories with the given Go, CVE or GHSA IDs. Without IDs, it changes nothing.
func (db *Database) Select(ids []string) error {
	for _, id := range ids {
		if !slices.ContainsFunc(db.entries, func(e *entry) bool { return e.hasID(id) }) {
			return fmt.Errorf("cannot check %q: it is not in the vulnerability database %s, or was withdrawn. The "+
				"bundle may still be affected: compare the versions in the project's advisory with "+
				`"kubewright bundle show"`, id, db.Source)
		}
	}
	if len(ids) > 0 {
		db.entries = lists.Filter(db.entries, func(e *entry) bool { return slices.ContainsFunc(ids, e.hasID) })
	}
	return nil
}

// Ignore excludes the advisories with the given Go, CVE or GHSA IDs from scans. An unknown ID hides nothing, and is not
// an error, so that a scheduled scan survives the withdrawal of an advisory.
func (db *Database) Ignore(ids []string) {
	var kept []*entry
	for _, e := range db.entries {
		if slices.ContainsFunc(ids, e.hasID) {
			db.Ignored = append(db.Ignored, e.ID)
		} else {
			kept = append(kept, e)
		}
	}
	db.entries = kept
}
