package agent

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"runtime"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/engine/agent/packed"
)

// releasesURL links to the released programs, which embed the agents for all supported platforms.
const releasesURL = "https://github.com/kubewright/kubewright/releases"

// Binaries holds the agent for each platform that this program can manage. It is safe for concurrent use.
type Binaries struct {
	list func() ([]candidate, error)
}

// candidate is an agent that may not have been decompressed yet.
type candidate struct {
	packed.Header
	open func() (*Binary, error) // returns the same result on every call
}

// EmbeddedBinaries returns the packed agents in dir. If there are none, the running program is the agent for its own
// platform, provided that it runs on Linux. Nothing is read until an agent is needed.
func EmbeddedBinaries(dir fs.FS) *Binaries {
	return &Binaries{list: sync.OnceValues(func() ([]candidate, error) {
		candidates, err := listPacked(dir)
		if err != nil || len(candidates) > 0 || runtime.GOOS != "linux" {
			return candidates, err
		}
		self, err := OpenBinary("") // stays open until the program exits
		if err != nil {
			return nil, err
		}
		return BinariesOf(self).list()
	})}
}

// BinariesOf returns the given agents. The caller closes them after use.
func BinariesOf(binaries ...*Binary) *Binaries {
	var candidates []candidate
	for _, b := range binaries {
		candidates = append(candidates, candidate{
			Header: packed.Header{Platform: b.Platform, Digest: b.Digest, Size: b.Size},
			open:   func() (*Binary, error) { return b, nil },
		})
	}
	return &Binaries{list: func() ([]candidate, error) { return candidates, nil }}
}

// For returns the agent for a platform such as "linux/arm64", and decompresses it on first use. The result is shared,
// so the caller must not close it. The error is a *MissingBinaryError if there is no agent for the platform.
func (b *Binaries) For(platform string) (*Binary, error) {
	candidates, err := b.list()
	if err != nil {
		return nil, err
	}
	missing := &MissingBinaryError{Platform: platform}
	for _, c := range candidates {
		if c.Platform == platform {
			return c.open()
		}
		missing.Available = append(missing.Available, c.Platform)
	}
	return nil, missing
}

// MissingBinaryError reports that this program has no agent for a platform.
type MissingBinaryError struct {
	Platform  string
	Available []string // the platforms that have an agent
}

func (e *MissingBinaryError) Error() string {
	s := "this program has no agent for " + e.Platform
	if len(e.Available) > 0 {
		s += ", only for " + strings.Join(e.Available, " and ")
	}
	if e.Platform != "linux/amd64" && e.Platform != "linux/arm64" {
		return s + ". Kubewright supports linux/amd64 and linux/arm64 hosts"
	}
	return s + ". Install a release from " + releasesURL + `, or build with: make build AGENTS="amd64 arm64"`
}

// listPacked returns the packed agents in dir. It reads only their headers.
func listPacked(dir fs.FS) ([]candidate, error) {
	names, err := fs.Glob(dir, "*"+packed.Extension)
	if err != nil {
		return nil, err
	}

	var candidates []candidate
	for _, name := range names {
		header, err := readEmbedded(dir, name, packed.ReadHeader)
		if err != nil {
			return nil, err
		}
		candidates = append(candidates, candidate{Header: header, open: sync.OnceValues(func() (*Binary, error) {
			executable, err := readEmbedded(dir, name, packed.Unpack)
			if err != nil {
				return nil, err
			}
			return &Binary{Digest: header.Digest, Size: header.Size, Platform: header.Platform,
				file: bytes.NewReader(executable), close: func() error { return nil }}, nil
		})})
	}
	return candidates, nil
}

// readEmbedded calls read with the content of a packed agent.
func readEmbedded[T any](dir fs.FS, name string, read func(io.Reader) (T, error)) (result T, err error) {
	f, err := dir.Open(name)
	if err == nil {
		defer func() { _ = f.Close() }()
		result, err = read(f)
	}
	if err != nil {
		return result, fmt.Errorf("reading the embedded agent %s: %w. Install Kubewright again", name, err)
	}
	return result, nil
}
