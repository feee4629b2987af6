package v1alpha1

import (
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Limits of include. The limits of a cluster file's size apply to all files together.
const (
	maxIncludes     = 100
	maxIncludeDepth = 8
)

// linesPerPart exceeds the number of lines in any file. In the merged YAML tree, the lines of the part with the index i
// start at i*linesPerPart, so that each node identifies its file.
const linesPerPart = 1 << 24

// Pack returns a cluster file followed by all files that it includes, as one text that Parse accepts. read returns the
// content for a Part.Path. A file that includes nothing, or is already packed, is returned unchanged. The error is an
// InvalidError; it covers only the mistakes that prevent merging.
func Pack(name string, content []byte, read func(path string) ([]byte, error)) ([]byte, error) {
	if !strings.Contains(Text(content), "include") || len(SplitParts(content)) > 1 {
		return content, nil
	}
	first := decodePart(newDocument(name), content)
	if !first.isSet("include") {
		return content, nil
	}
	a := assemble(first, read)
	if len(a.problems) > 0 {
		return nil, InvalidError{a.report(a.problems, "errors")}
	}
	return JoinParts(a.parts), nil
}

// decoded is a file after decoding, and before validation.
type decoded struct {
	*document
	// content is nil for the merged result of several files, and for a file that is too large.
	content []byte
	// root is nil if there is nothing to validate.
	root    *yaml.Node
	cluster *Cluster
}

// decodePart decodes one file, without following its includes.
func decodePart(d *document, content []byte) decoded {
	f := decoded{document: d, cluster: &Cluster{}}
	if d.checkSize(content) {
		f.content = content
		f.root = d.parseYAML(content)
	}
	if f.root != nil {
		d.decode(f.root, "", reflect.ValueOf(f.cluster).Elem())
	}
	return f
}

// decodeFile decodes a cluster file. If the file includes others, content must be a result of Pack, and decodeFile
// merges its parts. Problems are recorded in the result.
func decodeFile(name string, content []byte) decoded {
	if len(content) > MaxFileSize {
		return decodePart(newDocument(name), content) // reports the size
	}
	parts := SplitParts(content)
	first := decodePart(newDocument(name), parts[0].Content)
	if !first.isSet("include") {
		return first
	}

	readPacked := func(name string) ([]byte, error) {
		// Part 0 is the cluster file itself.
		if i := slices.IndexFunc(parts, func(p Part) bool { return p.Path == name }); i > 0 {
			return parts[i].Content, nil
		}
		return nil, errors.New("it is not packed into this cluster file")
	}
	assembled := assemble(first, readPacked)

	merged := decoded{document: assembled.document, cluster: &Cluster{}}
	if len(assembled.problems) == 0 {
		merged.root = assembled.merged
		// Merging has counted nodes toward the size limits. Decoding counts them again, so start from zero.
		merged.nodes = 0
		merged.bytes = 0
		merged.decode(merged.root, "", reflect.ValueOf(merged.cluster).Elem())
		merged.rebaseApplications(merged.cluster)
		merged.cluster.Include = nil
	}
	return merged
}

// assembly reads and merges the files that a cluster file includes. Each is first decoded on its own, so that a later
// value cannot hide a mistake, and aliases are known to be finite.
type assembly struct {
	*document // of the merged file
	readPart  func(path string) ([]byte, error)
	merged    *yaml.Node
	// last is the file that was decoded last. The next one continues its counts, because all share the limits.
	last *document
	size int
}

func assemble(first decoded, read func(string) ([]byte, error)) *assembly {
	a := &assembly{document: newDocument(first.file), readPart: read, last: first.document, size: len(first.content)}
	a.add(first, "", nil)
	return a
}

// add merges the includes of a file, and then the file itself, whose values take precedence. name is the file's path,
// or "" for the cluster file. chain lists the included files that lead to it.
func (a *assembly) add(f decoded, name string, chain []string) {
	// Each file gets its own range of line numbers, so that a line in the merged tree identifies its file.
	offset := len(a.parts) * linesPerPart
	a.parts = append(a.parts, Part{Path: name, Content: f.content})
	f.refusals = nil // decoding the merged tree repeats them
	f.attributeToTypos(typos(f.file, f.content))
	if len(f.problems) == 0 {
		for i, included := range f.cluster.Include {
			included = rebase(name, included) // makes the path relative to the cluster file
			if err := a.include(included, chain); err != nil {
				f.reject(fmt.Sprintf("include[%d]", i), "", "cannot include %q: %v", included, err)
			}
		}
	}

	a.problems = append(a.problems, shiftProblems(f.problems, offset)...)
	a.refusals = append(a.refusals, shiftProblems(f.refusals, offset)...)
	if len(a.problems) == 0 {
		shiftLines(f.root, offset)
		a.merged = a.merge(a.merged, f.root, "")
	}
}

// include reads an included file and adds it to the assembly, unless it has been added before. chain lists the included
// files that lead to it. The error says why the file cannot be included; mistakes inside the file are recorded as
// problems.
func (a *assembly) include(name string, chain []string) error {
	switch {
	case name == "":
		return errors.New("the path is empty")
	case slices.Contains(chain, name):
		return fmt.Errorf("the includes form a cycle: %s → %s", strings.Join(chain, " → "), name)
	case slices.ContainsFunc(a.parts, func(p Part) bool { return p.Path == name }):
		return nil // the file has been added before
	case a.last.stopped || a.size > MaxFileSize:
		return nil // an earlier file exceeded a size limit, and that is reported once
	case len(chain) == maxIncludeDepth:
		return fmt.Errorf("includes are nested more than %d deep", maxIncludeDepth)
	case len(a.parts) > maxIncludes:
		return fmt.Errorf("more than %d files are included", maxIncludes)
	}

	content, err := a.readPart(name)
	if err != nil {
		return fmt.Errorf("%w%s", err, pathHint(name))
	}
	a.size += len(content)
	if a.size > MaxFileSize {
		return fmt.Errorf("together, the files are larger than %d MiB, the limit for a cluster file", MaxFileSize>>20)
	}
	if len(SplitParts(content)) > 1 {
		return errors.New("it contains copies of other included files; move them into their own files")
	}

	d := newDocument(name)
	d.included = true
	// All files share the size limits, so continue the counts of the previous file.
	d.nodes = a.last.nodes
	d.bytes = a.last.bytes
	d.chartValues = a.last.chartValues
	a.last = d
	f := decodePart(d, content)
	f.checkComplete()
	a.add(f, name, append(slices.Clip(chain), name))
	return nil
}

// checkComplete rejects an included file that looks like the output of a failed program. Accepting it would remove the
// hosts or applications that the file usually lists.
func (f decoded) checkComplete() {
	const advice = "; if a program writes this file, check that it succeeded"
	if len(f.problems) > 0 {
		return
	}
	if _, present := f.positions["hosts"]; present && len(f.cluster.Hosts) == 0 {
		f.reject("hosts", "", "it is empty"+advice+". To remove all of the file's hosts, remove the file from include")
		return
	}

	for field := range f.positions {
		isRootOrHeader := field == "" || field == "apiVersion" || field == "kind"
		if !isRootOrHeader && !f.empty[field] {
			return // the file sets something
		}
	}
	f.reject("", "", "the included file sets nothing"+advice)
}

func shiftLines(n *yaml.Node, offset int) {
	n.Line += offset
	for _, child := range n.Content {
		shiftLines(child, offset)
	}
}

func shiftProblems(list []Problem, offset int) []Problem {
	for i := range list {
		list[i].Line += offset
	}
	return list
}

// report sorts and limits problems, and gives each the name and line of its own file.
func (d *document) report(list []Problem, plural string) []Problem {
	list = firstProblems(list, plural)
	for i, p := range list {
		if part := p.Line / linesPerPart; part > 0 {
			list[i].File, list[i].Line = rebase(d.file, d.parts[part].Path), p.Line%linesPerPart
		}
	}
	return list
}

// rebase converts a path that is relative to a file into one that has the same base as the file's own path.
func rebase(file, name string) string {
	if name == "" || path.IsAbs(name) || strings.HasPrefix(name, "~/") {
		return name
	}
	if rest, inHome := strings.CutPrefix(file, "~/"); inHome {
		return "~/" + path.Join(path.Dir(rest), name)
	}
	return path.Join(path.Dir(file), name)
}

// localPath returns the path in a field relative to the cluster file, even if an included file sets the field.
func (d *document) localPath(field, name string) string {
	// Validation rejects a URL, and must still recognize it.
	if part := d.positions[field].line / linesPerPart; part > 0 && !strings.Contains(name, "://") {
		return rebase(d.parts[part].Path, name)
	}
	return name
}

// rebaseApplications applies localPath to manifests and charts. noteReference does so for all other paths.
func (d *document) rebaseApplications(c *Cluster) {
	for i, m := range c.Manifests {
		c.Manifests[i].Path = d.localPath(fmt.Sprintf("manifests[%d].path", i), m.Path)
	}
	for i, chart := range c.Charts {
		if !chart.IsRemote() {
			c.Charts[i].Chart = d.localPath(fmt.Sprintf("charts[%d].chart", i), chart.Chart)
		}
		for n, name := range chart.ValuesFiles {
			chart.ValuesFiles[n] = d.localPath(fmt.Sprintf("charts[%d].valuesFiles[%d]", i, n), name)
		}
	}
}
