package application

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"hash"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/internal/base/kubeyaml"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/decrypt"
)

// maxKustomizeDocuments limits the documents and list items that one build reads. Kustomize compares each object with
// all others, so its time grows with the square of their number.
const maxKustomizeDocuments = 2000

var kustomizationNames = []string{"kustomization.yaml", "kustomization.yml", "Kustomization"}

// IsKustomization reports whether a file has one of the names that Kustomize looks for.
func IsKustomization(path string) bool {
	return slices.Contains(kustomizationNames, filepath.Base(path))
}

// Kustomizer builds a kustomization, and returns each object as JSON. Package kustomize implements it, so that the
// agent does not link the library.
type Kustomizer func(*Sources) ([][]byte, error)

// Sources gives a Kustomizer the user's files, decrypted and within the limits of one entry. A file counts each time
// that it is read, which also limits bases that include each other repeatedly.
type Sources struct {
	root      file
	decrypter decrypt.Decrypter
	converter kubeyaml.Converter

	files, documents int
	size             limited.Size
	emptyFiles       []string
	// sum covers all files as they are stored.
	sum       hash.Hash
	encrypted bool
}

// Dir returns the absolute path of the directory to build, without symbolic links.
func (s *Sources) Dir() string { return s.root.path }

// Incomplete reports whether Read returned an encrypted file as empty, because no command may run.
func (s *Sources) Incomplete() bool { return s.encrypted && s.decrypter.Run == nil }

func (s *Sources) file(path string) file {
	relative, err := filepath.Rel(s.root.path, path)
	if err != nil {
		return file{path, path}
	}
	return s.root.child(relative)
}

// Errorf returns an error that starts with the name of a file or directory, relative to the cluster file.
func (s *Sources) Errorf(path, format string, a ...any) error {
	return s.file(path).errorf(format, a...)
}

// Read returns the plain text of the file with an absolute path. It counts the file against the limits of the build,
// adds it to the checksum of all sources, and records whether it is encrypted.
func (s *Sources) Read(path string) ([]byte, error) {
	s.files++
	if s.files > maxFiles {
		return nil, s.root.errorf("the kustomization reads more than %d files; split it", maxFiles)
	}

	stored, err := s.file(path).read()
	if err != nil {
		return nil, err
	}
	plain, encrypted, err := s.decrypter.Open(path, stored)
	if err != nil {
		return nil, s.Errorf(path, "%v", err)
	}
	s.size += limited.Size(max(len(stored), len(plain)))
	if s.size > maxTotal {
		return nil, s.root.wrap(limited.TooLargeError{Limit: maxTotal})
	}

	sum := sha256.Sum256(stored)
	_, _ = s.sum.Write(sum[:]) // a hash accepts every write
	s.encrypted = s.encrypted || encrypted
	return plain, nil
}

// CheckYAML applies the rules and limits of manifest files to the text of a file, or to YAML that is embedded in it.
// Kustomize itself has no limits, and its errors quote the input. CheckYAML also records a file without documents in
// s.emptyFiles.
func (s *Sources) CheckYAML(path, text string, embedded bool) error {
	f := s.file(path)
	if embedded {
		f.name += " (inline YAML)"
	}
	documents, err := kubeyaml.Documents(text)
	if err != nil {
		return f.wrap(err)
	}
	if len(documents) == 0 && !embedded && !slices.Contains(s.emptyFiles, f.name) {
		s.emptyFiles = append(s.emptyFiles, f.name)
	}

	for _, n := range documents {
		value, err := s.converter.Value(n)
		if err != nil {
			return f.wrap(err)
		}
		s.documents += countDocuments(value)
		if s.documents > maxKustomizeDocuments {
			return s.root.errorf("the kustomization reads more than %d YAML documents; split it into several "+
				"entries", maxKustomizeDocuments)
		}
	}
	return nil
}

// countDocuments counts a document, and its items if it is a list.
func countDocuments(value any) int {
	object, _ := value.(map[string]any)
	items, _ := object["items"].([]any)
	n := 1
	for _, item := range items {
		n += countDocuments(item)
	}
	return n
}

// findKustomization returns the kustomization file of a directory.
func findKustomization(dir file) (f file, found bool) {
	for _, name := range kustomizationNames {
		if info, err := os.Lstat(dir.child(name).path); err == nil && !info.IsDir() {
			return dir.child(name), true
		}
	}
	return file{}, false
}

// build adds the objects that Kustomize builds from a directory with the given kustomization file.
func (p *manifestParser) build(dir, kustomization file) (err error) {
	if p.kustomizer == nil {
		return ErrNotLoaded
	}
	dir.path, err = filepath.Abs(dir.path)
	if err == nil {
		dir.path, err = filepath.EvalSymlinks(dir.path)
	}
	if err != nil {
		return dir.wrap(err)
	}

	sources := &Sources{root: dir, decrypter: p.decrypter, sum: sha256.New()}
	objects, err := p.kustomizer(sources)
	p.incomplete = sources.Incomplete()
	if err != nil || p.incomplete { // objects that were built without the encrypted files would be wrong
		return err
	}

	var size limited.Size
	for _, text := range objects {
		size += limited.Size(len(text))
		if size > maxTotal {
			return dir.wrap(limited.TooLargeError{Limit: maxTotal})
		}

		var value any
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber() // float64 would round large integers
		if err := decoder.Decode(&value); err != nil {
			return kustomization.wrap(err)
		}
		if err := p.add(kustomization, &yaml.Node{}, value); err != nil { // a built object has no line
			return err
		}
	}

	// If any source file is encrypted, mark all objects as encrypted, because patches and replacements can copy a
	// secret into any of them.
	if sources.encrypted {
		for i := range p.objects {
			p.objects[i].EncryptedSum = sources.sum.Sum(nil)
		}
	}
	p.emptyFiles = sources.emptyFiles
	return nil
}
