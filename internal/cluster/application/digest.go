package application

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/chartfiles"
)

// filesPrefix starts a digest that covers the files of charts. Earlier releases hashed the compressed archives instead,
// and stored the result without a prefix.
const filesPrefix = "files-"

// Comparison is the result of comparing manifests and charts with a stored digest.
type Comparison int

// The results of a comparison.
const (
	Changed Comparison = iota
	Unchanged
	// Unverifiable means that the digest is of an earlier release, covers the compressed form of a chart's directory,
	// and differs. Either the files or the compressor have changed: Go 1.26 and 1.27 write different gzip streams.
	Unverifiable
)

// Digester computes a digest of inputs that include charts.
type Digester struct {
	// Charts lists the charts whose contents the digest covers.
	Charts []Chart
	// Sum returns the SHA-256 of the inputs. It calls content for the bytes that identify each of Charts.
	Sum func(content func(Chart) []byte) [sha256.Size]byte
}

// Digest returns the digest to store. It does not depend on how the charts are compressed.
func (d Digester) Digest() string {
	if len(d.Charts) == 0 {
		return d.archivesDigest() // the same in all releases
	}
	return fmt.Sprintf("%ssha256:%x", filesPrefix, d.Sum(Chart.filesDigest))
}

// archivesDigest returns the digest that earlier releases stored.
func (d Digester) archivesDigest() string {
	return fmt.Sprintf("sha256:%x", d.Sum(func(c Chart) []byte { return c.Archive }))
}

// Compare compares the inputs with a digest that this or an earlier release has stored.
func (d Digester) Compare(stored string) Comparison {
	switch {
	case stored == d.Digest():
		return Unchanged
	case stored == "" || strings.HasPrefix(stored, filesPrefix):
		return Changed
	case stored == d.archivesDigest():
		return Unchanged
	case slices.ContainsFunc(d.Charts, func(c Chart) bool { return c.FromDirectory }):
		return Unverifiable
	}
	return Changed
}

// filesDigest returns a digest of the chart's files. An archive that cannot be unpacked is identified by its bytes.
func (c Chart) filesDigest() []byte {
	files, err := new(chartfiles.Unpacker).Unpack(c.Archive)
	if err != nil {
		return c.Archive
	}
	return []byte(chartfiles.Digest(files))
}

// Digest returns a digest of the contents that Load has read, or "" if the set is empty. It does not change when
// objects move between files or lines, or when a remote chart is fetched. To check a stored digest, call Compare.
func (s Set) Digest() string {
	if len(s.Manifests)+len(s.Charts) == 0 {
		return ""
	}
	return s.digester().Digest()
}

// Compare compares the set with a result of Digest, which an earlier release may have stored. An unreadable entry has
// no content, so it counts as changed unless it was unreadable then too.
func (s Set) Compare(stored string) Comparison {
	if stored == "" && s.Digest() == "" {
		return Unchanged
	}
	result := s.digester().Compare(stored)
	if result == Unverifiable && s.hasUnreadableFiles() {
		return Changed
	}
	return result
}

func (s Set) hasUnreadableFiles() bool {
	return slices.ContainsFunc(s.Manifests, func(m Manifest) bool { return m.Err != nil }) ||
		slices.ContainsFunc(s.Charts, func(c Chart) bool { return !c.IsRemote() && c.Archive == nil })
}

func (s Set) digester() Digester {
	return Digester{Charts: slices.DeleteFunc(slices.Clone(s.Charts), Chart.IsRemote), Sum: s.sum}
}

// sum hashes the entries of the set. chartContent returns the bytes that identify a local chart.
func (s Set) sum(chartContent func(Chart) []byte) [sha256.Size]byte {
	h := sha256.New()
	add := func(kind string, content []byte) {
		_, _ = fmt.Fprintf(h, "%s %d %s", kind, len(content), content) // a hash accepts every write
	}
	for _, m := range s.Manifests {
		add("manifest", []byte(m.Name))
		for _, o := range m.Objects {
			if o.EncryptedSum != nil { // a digest of decrypted content would let a reader verify guesses of a secret
				add("encrypted", o.EncryptedSum)
			} else {
				add("object", o.JSON)
			}
		}
	}

	for _, c := range s.Charts {
		add("chart", []byte(c.Name))
		add("values", c.ValuesForDigest())
		if !c.IsRemote() {
			add("archive", chartContent(c))
		}
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// ValuesForDigest returns bytes that change with the chart's values. They contain nothing that was decrypted, because a
// digest in a saved plan or a bundle would let a reader verify guesses of a password.
func (c Chart) ValuesForDigest() []byte {
	if c.encryptedSources != nil {
		return c.encryptedSources
	}
	return c.MergedValues
}
