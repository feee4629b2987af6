package importer

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// Limits for a source. They apply to all of its files together, after aliases and ranges have been expanded.
const (
	MaxBytes = 4 << 20
	maxNodes = 300_000
	maxDepth = 50
	maxHosts = 10_000
)

// bytesPerNode is the length of a name or value that counts as one further node against maxNodes.
const bytesPerNode = 32

// reader parses files into node trees and enforces the limits.
type reader struct{ bytes, nodes int }

// spend counts nodes against maxNodes.
func (r *reader) spend(at place, nodes int) error {
	r.nodes += nodes
	if r.nodes > maxNodes {
		return at.errorf("the source has more than %d values after expanding aliases and ranges", maxNodes)
	}
	return nil
}

func (p place) errorf(format string, a ...any) error {
	return fmt.Errorf("%s:%d: %s", printable(p.file), p.line, fmt.Sprintf(format, a...))
}

var codeFence = lazyRegexp("(?m)^```.*$")

// decode normalizes a file that was saved by an editor or copied from a web page, preserving line numbers. Invalid
// UTF-8 becomes U+FFFD, which is harmless in a comment and is reported in a value.
func (r *reader) decode(file string, content []byte) (string, error) {
	r.bytes += len(content)
	if r.bytes > MaxBytes {
		return "", fmt.Errorf("%s: the source is larger than %d MiB; check that this is the right file", printable(file),
			MaxBytes>>20)
	}

	// Unify the line endings, replace no-break and ideographic spaces, and drop zero-width spaces and byte order marks.
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n", "\u00a0", " ", "\u3000", " ", "\u200b", "", "\ufeff", "").
		Replace(strings.ToValidUTF8(v1alpha1.Text(content), "\uFFFD"))
	isControl := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }
	if i := strings.IndexFunc(text, isControl); i >= 0 {
		return "", place{file: file, line: 1 + strings.Count(text[:i], "\n")}.errorf(
			"unexpected control character; save the file as plain UTF-8 text")
	}
	return codeFence().ReplaceAllString(text, ""), nil // blanks the fences of a Markdown code block
}

func isVault(text string) bool { return strings.HasPrefix(text, "$ANSIBLE_VAULT;") }

// yaml parses the non-empty YAML documents in a file.
func (r *reader) yaml(file, text string) (docs []*node, err error) {
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for {
		var doc yaml.Node
		if err := decoder.Decode(&doc); errors.Is(err, io.EOF) {
			return docs, nil
		} else if err != nil {
			return nil, syntaxError(file, text, err)
		}

		root := &node{place: place{file: file, line: doc.Content[0].Line}}
		if err := r.fill(root, doc.Content[0], 0); err != nil {
			return nil, err
		}
		if root.empty() {
			continue
		}
		if root.kind != mapping {
			return nil, root.errorf("expected a map (key: value)")
		}
		docs = append(docs, root)
	}
}

var (
	yamlLine   = lazyRegexp(`^yaml: line (\d+): (.*)`)
	yamlAnchor = lazyRegexp(`unknown anchor '(.*)' referenced`)
)

// syntaxError returns an error with the line number and the likely cause. It quotes nothing from the source, because an
// unknown anchor may be a password.
func syntaxError(file, text string, err error) error {
	at := place{file: file, line: 1}
	cause := strings.TrimPrefix(err.Error(), "yaml: ")
	if m := yamlAnchor().FindStringSubmatch(cause); m != nil {
		before, _, _ := strings.Cut(text, "*"+m[1])
		at.line += strings.Count(before, "\n")
		return at.errorf("invalid YAML: alias to an undefined anchor; quote values that start with *")
	}

	if m := yamlLine().FindStringSubmatch(err.Error()); m != nil {
		at.line, _ = strconv.Atoi(m[1])
		cause = m[2]
	}

	// The parser may report the line before the actual mistake.
	lines := strings.Split(text, "\n")
	for i := max(0, at.line-1); i < min(len(lines), at.line+2); i++ {
		switch line := strings.TrimLeft(lines[i], " "); {
		case strings.HasPrefix(line, "\t"):
			return place{file: file, line: i + 1}.errorf("invalid YAML: the line is indented with a tab; use spaces")
		case strings.Contains(line, "：") && !strings.Contains(line, "#"):
			return place{file: file, line: i + 1}.errorf("invalid YAML: the line has a full-width colon; use \": \"")
		}
	}

	if template().MatchString(text) {
		cause += "; if the file is a template, render it first"
	}
	return at.errorf("invalid YAML at or after this line: %s", cause)
}

// fill sets the value of n from a YAML node, expanding aliases and merge keys.
func (r *reader) fill(n *node, y *yaml.Node, depth int) error {
	// Long names and values count as several nodes, because aliases can repeat them.
	if err := r.spend(n.place, 1+(len(n.name)+len(y.Value))/bytesPerNode); err != nil {
		return err
	}

	switch {
	case depth > maxDepth:
		return n.errorf("nested more than %d levels deep, or an alias refers to itself", maxDepth)
	case y.Kind == yaml.AliasNode:
		n.copied = true
		return r.fill(n, y.Alias, depth+1)
	// Standard tags start with "!!". Others, such as !vault, need the tool that defines them.
	case !strings.HasPrefix(y.ShortTag(), "!!") || y.ShortTag() == "!!binary":
		n.ignored = true
		n.refuse("it is encrypted with Ansible Vault or has another unsupported YAML tag: set the value manually")
	case y.Kind == yaml.SequenceNode:
		n.kind = list
		for _, item := range y.Content {
			n.kids = append(n.kids, &node{place: place{n.file, item.Line, item.Column}, name: n.name, copied: n.copied})
			if err := r.fill(n.kids[len(n.kids)-1], item, depth+1); err != nil {
				return err
			}
		}
	case y.Kind == yaml.MappingNode && len(y.Content) == 2 && y.Content[0].Kind == yaml.MappingNode:
		n.raw = "{{ }}" // YAML parses an unquoted template as a mapping
	case y.Kind == yaml.MappingNode:
		return r.fillMapping(n, y, depth)
	case y.ShortTag() != "!!null":
		n.raw = y.Value
		n.quoted = y.Style != 0
	}
	return nil
}

// fillMapping adds the keys of a YAML mapping to n, followed by the keys that it merges.
func (r *reader) fillMapping(n *node, y *yaml.Node, depth int) error {
	n.kind = mapping
	var merged []*node
	byName := map[string]*node{}
	for i := 0; i < len(y.Content); i += 2 {
		key := y.Content[i]
		child := &node{place: place{n.file, key.Line, key.Column}, name: key.Value, copied: n.copied}
		if key.Kind != yaml.ScalarNode {
			return child.errorf("expected a plain key; if the file is a template, render it first")
		}
		if err := r.fill(child, y.Content[i+1], depth+1); err != nil {
			return err
		}

		switch {
		case key.ShortTag() == "!!merge" && child.kind == mapping:
			merged = append(merged, child.kids...)
		case key.ShortTag() == "!!merge" && child.kind == list:
			for _, from := range child.kids {
				if from.kind != mapping {
					return from.errorf("<< can merge only maps")
				}
				merged = append(merged, from.kids...)
			}
		default:
			byName[child.name].overriddenBy(child) // as in Ansible and RKE, the last duplicate wins
			byName[child.name] = child
			n.kids = append(n.kids, child)
		}
	}

	n.addMerged(merged, byName)
	return nil
}

// addMerged appends the keys that came from merge keys (<<). The mapping's own keys, which are in byName, override
// them, and so do keys that were merged earlier.
func (n *node) addMerged(merged []*node, byName map[string]*node) {
	for _, k := range merged {
		if earlier := byName[k.name]; earlier != nil {
			k.overriddenBy(earlier)
		} else if !k.ignored || k.refused {
			byName[k.name] = k
		}
		n.kids = append(n.kids, k)
	}
}

func (n *node) overriddenBy(other *node) {
	if n != nil {
		n.ignored = true
		n.explain(NotNeeded, fmt.Sprintf("overridden by line %d", other.line))
	}
}

// shellWords splits a line into words as a shell does, ignoring a trailing comment. It reports false if a quote is
// not closed.
func shellWords(line string) (all []string, ok bool) {
	var word strings.Builder
	var quote rune
	escaped := false
	for _, r := range line + " " { // the added space ends the last word
		switch {
		case escaped:
			word.WriteRune(r)
			escaped = false
		case r == '\\' && quote != '\'':
			escaped = true
		case r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\''):
			quote = r
		case quote == 0 && r == '#' && word.Len() == 0:
			return all, true
		case quote != 0 || !unicode.IsSpace(r):
			word.WriteRune(r)
		case word.Len() > 0:
			all = append(all, word.String())
			word.Reset()
		}
	}
	return all, word.Len() == 0 && quote == 0
}
