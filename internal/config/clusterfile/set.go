package clusterfile

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// Set sets the numeric field at a path such as "encryption.generation". Missing parent keys are added in the style of
// the surrounding YAML. A value from an included file is overridden.
func Set(file string, content []byte, path string, number int) ([]byte, error) {
	if _, err := v1alpha1.Parse(file, content); err != nil {
		return nil, err
	}

	mainFile, repack := splitOwn(content)
	body, err := editable(file, mainFile)
	if err != nil {
		return nil, err
	}
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(body), &document); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}

	keys := strings.Split(path, ".")
	root := document.Content[0]
	s := newSetter(body, root, number)
	edited := encodeLike(mainFile, s.set(root, keys, s.documentEnd(root)))
	// Verify that the text edit changed this field and nothing else.
	var before, after any
	if root.Decode(&before) != nil || yaml.Unmarshal(edited, &after) != nil ||
		!reflect.DeepEqual(after, with(before, keys, number)) {
		return nil, fmt.Errorf("this command cannot edit the YAML syntax used in %s: set %s to %d manually",
			file, path, number)
	}

	edited = repack(edited)
	if _, err := v1alpha1.Parse(file, edited); err != nil {
		return nil, fmt.Errorf("%s was not changed, because the result would be invalid:\n%w", file, err)
	}
	return edited, nil
}

// with returns a decoded YAML value with number set at the given path.
func with(value any, keys []string, number int) any {
	if len(keys) == 0 {
		return number
	}
	fields, ok := value.(map[string]any)
	if !ok {
		fields = map[string]any{}
	}
	fields[keys[0]] = with(fields[keys[0]], keys[1:], number)
	return fields
}

// setter inserts a number into YAML text. It may misread unusual syntax, which Set detects by verifying the result.
type setter struct {
	text, number string
	lines        []string
	// The file's style: line ending, quote character for keys and indentation width.
	end, quote string
	step       int
}

// newSetter returns a setter that writes in the style of the text: with its line ending, its quoting of keys, and the
// indentation of its first nested block mapping.
func newSetter(text string, root *yaml.Node, number int) setter {
	s := setter{text: text, number: strconv.Itoa(number), lines: slices.Collect(strings.Lines(text)), step: 2}
	s.end = lineEnd(s.lines[0])
	if root.Content[0].Style == yaml.DoubleQuotedStyle { // keep a JSON file valid JSON
		s.quote = `"`
	}
	for _, n := range root.Content {
		if n.Kind == yaml.MappingNode && n.Style&yaml.FlowStyle == 0 {
			s.step = max(1, n.Content[0].Column-root.Content[0].Column)
			break
		}
	}
	return s
}

// documentEnd returns the number of the last line of the YAML document.
func (s setter) documentEnd(root *yaml.Node) int {
	for i := root.Line; i < len(s.lines); i++ {
		if strings.HasPrefix(s.lines[i], "---") || strings.HasPrefix(s.lines[i], "...") {
			return i
		}
	}
	return len(s.lines)
}

// set returns the text with the number set at keys below mapping. The mapping ends no later than lastLine.
func (s setter) set(mapping *yaml.Node, keys []string, lastLine int) string {
	isFlowStyle := mapping.Style&yaml.FlowStyle != 0
	fields := mapping.Content
	for i := 0; i+1 < len(fields); i += 2 {
		key := fields[i]
		value := fields[i+1]
		if key.Value != keys[0] {
			continue
		}

		if i+2 < len(fields) {
			lastLine = fields[i+2].Line - 1
		}
		switch {
		case value.Kind == yaml.MappingNode && len(keys) > 1:
			return s.set(value, keys[1:], lastLine)
		case value.Value != "": // a number, or null
			before, rest := s.cut(value)
			return before + s.flow(keys[1:]) + strings.TrimPrefix(rest, value.Value)
		case isFlowStyle || len(keys) == 1: // no value, and the new one fits on the key's line
			before, rest := s.cut(key)
			return before + strings.Replace(rest, ":", ": "+s.flow(keys[1:]), 1)
		}
		return s.block(key.Line, key.Column-1+s.step, keys[1:])
	}

	// The mapping lacks the key, so add it.
	if isFlowStyle {
		return s.intoFlow(mapping, keys)
	}
	indent := fields[0].Column - 1

	// Blank lines, and comments that are not indented more than the mapping, belong to what follows.
	for lastLine = min(lastLine, len(s.lines)); lastLine > 1; lastLine-- {
		line := s.lines[lastLine-1]
		trimmed := strings.TrimSpace(line)
		if trimmed != "" && (trimmed[0] != '#' || strings.Index(line, "#") > indent) {
			break
		}
	}
	return s.block(lastLine, indent, keys)
}

// intoFlow adds a field to a flow mapping. It appends the field if the last value is a plain scalar, and otherwise
// prepends it, because the parser reports only where nodes start.
func (s setter) intoFlow(mapping *yaml.Node, keys []string) string {
	field := s.field(keys)
	if n := len(mapping.Content); n > 0 {
		last := mapping.Content[n-1]
		before, rest := s.cut(last)
		if rest, ok := strings.CutPrefix(rest, last.Value); ok && last.Value != "" {
			return before + last.Value + ", " + field + rest
		}
		before, rest = s.cut(mapping.Content[0])
		return before + field + ", " + rest
	}
	before, rest := s.cut(mapping)
	return before + strings.Replace(rest, "{", "{"+field, 1)
}

// cut splits the text at the start of a node.
func (s setter) cut(n *yaml.Node) (before, rest string) {
	at := s.offsetAfter(n.Line - 1)
	at += offset(s.text[at:], n.Column)
	return s.text[:at], s.text[at:]
}

// offsetAfter returns the byte offset just past the given line.
func (s setter) offsetAfter(line int) int {
	return len(strings.Join(s.lines[:min(line, len(s.lines))], ""))
}

// flow returns the number nested in one flow mapping for each key.
func (s setter) flow(keys []string) string {
	if len(keys) == 0 {
		return s.number
	}
	return "{" + s.field(keys) + "}"
}

func (s setter) field(keys []string) string {
	return s.quote + keys[0] + s.quote + ": " + s.flow(keys[1:])
}

// block returns the text with one nested line per key inserted after the given line.
func (s setter) block(line, indent int, keys []string) string {
	at := s.offsetAfter(line)
	before := s.text[:at]
	if !strings.HasSuffix(before, "\n") {
		before += s.end
	}
	var lines []string
	for i, key := range keys {
		lines = append(lines, strings.Repeat(" ", indent+i*s.step)+key+":")
	}
	return before + strings.Join(lines, s.end) + " " + s.number + s.end + s.text[at:]
}
