package application

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"os"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/internal/base/kubeyaml"
	"github.com/kubewright/kubewright/internal/cluster/decrypt"
)

const kustomizeAdvice = "a kustomization is built only if path is its directory; set path to the overlay to apply, " +
	"or add a kustomization.yaml that lists the directories"

// load reads the objects in a file or directory. It keeps none if there is any error.
func (m *Manifest) load(root file, decrypter decrypt.Decrypter, kustomizer Kustomizer) error {
	parser := newManifestParser(m.Namespace)
	parser.decrypter = decrypter
	parser.kustomizer = kustomizer
	if err := parser.read(root); err != nil {
		return err
	}
	// If an encrypted file was left unread, the objects may all be in that file.
	if len(parser.objects) == 0 && !parser.incomplete {
		return root.errorf("no Kubernetes objects found; a directory needs .yaml, .yml or .json files. "+
			"To delete all objects of %s, remove it from manifests", m.Name)
	}

	m.Objects = parser.objects
	m.EmptyFiles = parser.emptyFiles
	return nil
}

// isManifestFile reports whether a file or subdirectory belongs to a manifest.
func (p *manifestParser) isManifestFile(f file, relative string, isDir bool) (bool, error) {
	switch name := path.Base(relative); {
	case strings.HasPrefix(name, "."):
		return false, nil
	case isDir, decrypt.HasSuffix(f.path, p.decrypter.Suffixes):
		return true, nil
	case IsKustomization(name):
		return false, f.errorf(kustomizeAdvice)
	case name == chartFile:
		return false, f.errorf("the directory is a Helm chart; list it in charts instead of manifests")
	default:
		return slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(path.Ext(name))), nil
	}
}

// identity distinguishes the objects of a cluster.
type identity struct{ group, kind, namespace, name string }

// manifestParser collects the objects of one entry.
type manifestParser struct {
	namespace  string // for objects that name none
	converter  kubeyaml.Converter
	objects    []Object
	copies     int // identical objects that were skipped
	emptyFiles []string
	defined    map[identity]Object
	decrypter  decrypt.Decrypter
	kustomizer Kustomizer
	incomplete bool // an encrypted file was left unread
}

func newManifestParser(namespace string) *manifestParser {
	return &manifestParser{namespace: namespace, defined: map[identity]Object{}}
}

// read collects the objects at root, which is a kustomization, a directory of manifests or a single file.
func (p *manifestParser) read(root file) error {
	if kustomization, found := findKustomization(root); found {
		return p.build(root, kustomization)
	}
	if info, err := os.Stat(root.path); err == nil && info.IsDir() {
		w := walker{root: root, include: p.isManifestFile,
			visit: func(f file, _ string, content []byte) error { return p.parse(f, content) }}
		return w.walkRoot()
	}

	content, err := root.read()
	if err != nil {
		return err
	}
	return p.parse(root, content)
}

// parse adds the objects in a file's content to p.objects, and marks those from an encrypted file. It records a file
// without objects in p.emptyFiles.
func (p *manifestParser) parse(f file, content []byte) error {
	documents, encrypted, err := f.documents(content, p.decrypter)
	if err != nil {
		return err
	}
	objectsBefore := len(p.objects)
	copiesBefore := p.copies

	for _, n := range documents {
		value, err := p.converter.Value(n)
		if err != nil {
			return f.wrap(err)
		}
		if err := p.add(f, n, value); err != nil {
			return err
		}
	}

	if encrypted {
		p.incomplete = p.decrypter.Run == nil // without a command, an encrypted file seems empty
		sum := sha256.Sum256(content)
		for i := objectsBefore; i < len(p.objects); i++ {
			p.objects[i].EncryptedSum = sum[:]
		}
	}

	// A file that only repeats objects of other files is not empty.
	if len(p.objects) == objectsBefore && p.copies == copiesBefore {
		p.emptyFiles = append(p.emptyFiles, f.name)
	}
	return nil
}

// add adds an object, or the items of a list. It skips an identical copy of an earlier object, and rejects a copy that
// differs. value is the decoded form of the YAML node n, which supplies the line number.
func (p *manifestParser) add(f file, n *yaml.Node, value any) error {
	object, ok := value.(map[string]any)
	if !ok {
		return f.errorAt(n.Line, "expected a Kubernetes object, with apiVersion, kind and metadata")
	}
	if items, isList := listItems(object); isList {
		for i, item := range items {
			if err := p.add(f, itemNode(n, i), item); err != nil {
				return err
			}
		}
		return nil
	}

	id, problem := identify(object)
	if problem != "" {
		return f.errorAt(n.Line, "%s", problem)
	}
	id.namespace = cmp.Or(id.namespace, p.namespace)
	content, err := json.Marshal(object)
	if err != nil {
		return f.wrap(err)
	}

	switch first, isDuplicate := p.defined[id]; {
	case isDuplicate && bytes.Equal(first.JSON, content):
		p.copies++
		return nil
	case isDuplicate:
		return f.errorAt(n.Line, "%.63s %.253s is already defined at %s with other content; remove one of them",
			id.kind, id.name, first.Source())
	case len(p.objects) == maxObjects:
		return f.errorAt(n.Line, "the manifest has more than %d objects; split it into several entries", maxObjects)
	}

	p.defined[id] = Object{JSON: content, File: f.name, Line: n.Line}
	p.objects = append(p.objects, p.defined[id])
	return nil
}

// listItems returns the items of a List or of a typed list such as PodList, and reports whether the object is one. An
// object with a name is not a list, because the kind of a custom resource can also end in "List".
func listItems(object map[string]any) ([]any, bool) {
	kind, _ := object["kind"].(string)
	metadata, _ := object["metadata"].(map[string]any)
	value, present := object["items"]
	items, hasItems := value.([]any)
	hasItems = hasItems || (present && value == nil)
	return items, hasItems && (kind == "List" || (strings.HasSuffix(kind, "List") && metadata["name"] == nil))
}

// itemNode returns the node of a list's item. If the items come from a merge key, it returns the list's node.
func itemNode(list *yaml.Node, index int) *yaml.Node {
	fields := kubeyaml.Dereference(list).Content
	for i := 0; i+1 < len(fields); i += 2 {
		if items := kubeyaml.Dereference(fields[i+1]).Content; fields[i].Value == "items" && index < len(items) {
			return items[index]
		}
	}
	return list
}

// identify returns the identity of an object, or the reason why it has none.
func identify(object map[string]any) (id identity, problem string) {
	metadata, _ := object["metadata"].(map[string]any)
	// stringField returns a field's value as a string, and sets problem if the field is the first invalid one.
	stringField := func(field string, value any, required bool) string {
		s, isText := value.(string)
		switch {
		case value != nil && !isText:
			problem = cmp.Or(problem, field+" is not a string; put it in quotes")
		case s == "" && required:
			problem = cmp.Or(problem, "the object has no "+field)
		}
		return s
	}

	const required = true
	const optional = false
	apiVersion := stringField("apiVersion", object["apiVersion"], required)
	if group, _, hasGroup := strings.Cut(apiVersion, "/"); hasGroup {
		id.group = group
	}
	id.kind = stringField("kind", object["kind"], required)
	id.name = stringField("metadata.name", metadata["name"], required)
	id.namespace = stringField("metadata.namespace", metadata["namespace"], optional)

	// These common mistakes get specific advice instead of a message about a missing field.
	switch {
	case id.group == "kustomize.config.k8s.io":
		return id, kustomizeAdvice
	case id.name == "" && id.group == "kubewright.dev":
		return id, "this is a cluster file; move the manifests to their own directory, and set path to it"
	case id.name == "" && metadata["generateName"] != nil:
		return id, "metadata.generateName would create another object on every apply; set metadata.name instead"
	}
	return id, problem
}
