// Package support builds the archive that users attach to bug reports: facts, logs, run records and the cluster file.
// It redacts possible secrets from everything that is added.
package support

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"path"
	"time"

	"github.com/kubewright/kubewright/internal/base/redact"
)

// Archive builds a support bundle in memory. It redacts all content that is added.
type Archive struct {
	dir     string // top-level directory in the archive
	Files   int    // number of files
	Removed int    // number of redactions
	filter  *redact.Filter

	content bytes.Buffer
	zip     *gzip.Writer
	tar     *tar.Writer
	made    time.Time
	err     error // err joins all errors that occurred while building the archive.
}

// NewArchive returns an empty archive whose files are in dir. All content passes the filter.
func NewArchive(dir string, filter *redact.Filter) *Archive {
	a := &Archive{dir: dir, filter: filter, made: time.Now()}
	a.zip = gzip.NewWriter(&a.content)
	a.tar = tar.NewWriter(a.zip)
	return a
}

// add redacts a file and adds it.
func (a *Archive) add(name string, content []byte) {
	text, n := a.filter.Strict(string(content))
	a.Removed += n
	a.Files++
	err := a.tar.WriteHeader(&tar.Header{Name: path.Join(a.dir, name), Mode: 0o600, Size: int64(len(text)),
		ModTime: a.made, Typeflag: tar.TypeReg})
	if err == nil {
		_, err = io.WriteString(a.tar, text)
	}
	a.err = errors.Join(a.err, err)
}

// AddConfiguration adds a cluster file, with the values masked that may be secret.
func (a *Archive) AddConfiguration(name string, content []byte) {
	content, n := maskConfiguration(content)
	a.Removed += n
	a.add(name, content)
}

// AddJSON adds a value as indented JSON.
func (a *Archive) AddJSON(name string, v any) {
	b, err := json.MarshalIndent(v, "", "  ")
	a.err = errors.Join(a.err, err)
	a.add(name, append(b, '\n'))
}

// AddText adds the text that a callback writes.
func (a *Archive) AddText(name string, write func(io.Writer) error) {
	var b bytes.Buffer
	a.err = errors.Join(a.err, write(&b))
	a.add(name, b.Bytes())
}

// Finish returns the compressed archive, or the errors that occurred while building it.
func (a *Archive) Finish() ([]byte, error) {
	if err := errors.Join(a.err, a.tar.Close(), a.zip.Close()); err != nil {
		return nil, err
	}
	return a.content.Bytes(), nil
}
