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

// Set has a number stand at a path such as "encryption.generation". What is missing of the path is added in the style
// of what is around it.
func Set(file string, content []byte, path string, number int) ([]byte, error) {
	if _, err := v1alpha1.Parse(file, content); err != nil {
		return nil, err
	}
	whole, save, err := editable(file, content)
	if err != nil {
		return nil, err
	}
	body := strings.TrimPrefix(whole, "\ufeff") // columns do not count it
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(body), &document); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	keys, root := strings.Split(path, "."), document.Content[0]
	s := newSetter(body, root, number)
	made := save(whole[:len(whole)-len(body)] + s.set(root, keys, s.documentEnd(root)))
	var was, is any
	if root.Decode(&was) != nil || yaml.Unmarshal(made, &is) != nil || !reflect.DeepEqual(is, with(was, keys, number)) {
		return nil, fmt.Errorf("%s is written in a way that is not changed by this command: set %s to %d by hand",
			file, path, number)
	}
	if _, err := v1alpha1.Parse(file, made); err != nil {
		return nil, fmt.Errorf("%s is left as it is, since it would not be valid:\n%w", file, err)
	}
	return made, nil
}

// with is a decoded value with a number at a path.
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

// setter writes a number into a text. Where it misreads that, Set finds out.
type setter struct {
	text, number string
	lines        []string
	// how the file is written: its line ends, the quotes of its keys, its indentation
	end, quote string
	step       int
}

func newSetter(text string, root *yaml.Node, number int) setter {
	s := setter{text: text, number: strconv.Itoa(number), lines: slices.Collect(strings.Lines(text)), step: 2}
	s.end = lineEnd(s.lines[0])
	if root.Content[0].Style == yaml.DoubleQuotedStyle { // JSON stays JSON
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

// documentEnd is the number of the last line of the document.
func (s setter) documentEnd(root *yaml.Node) int {
	for i := root.Line; i < len(s.lines); i++ {
		if strings.HasPrefix(s.lines[i], "---") || strings.HasPrefix(s.lines[i], "...") {
			return i
		}
	}
	return len(s.lines)
}

// set is the text with the number below a mapping, which ends with the line last or before.
func (s setter) set(mapping *yaml.Node, keys []string, last int) string {
	flow, fields := mapping.Style&yaml.FlowStyle != 0, mapping.Content
	for i := 0; i+1 < len(fields); i += 2 {
		key, value := fields[i], fields[i+1]
		if key.Value != keys[0] {
			continue
		}
		if i+2 < len(fields) {
			last = fields[i+2].Line - 1
		}
		switch {
		case value.Kind == yaml.MappingNode && len(keys) > 1:
			return s.set(value, keys[1:], last)
		case value.Value != "": // a number, or null
			before, rest := s.cut(value)
			return before + s.flow(keys[1:]) + strings.TrimPrefix(rest, value.Value)
		case flow || len(keys) == 1:
			before, rest := s.cut(key)
			return before + strings.Replace(rest, ":", ": "+s.flow(keys[1:]), 1)
		}
		return s.block(key.Line, key.Column-1+s.step, keys[1:])
	}
	if flow {
		return s.intoFlow(mapping, keys)
	}
	indent := fields[0].Column - 1
	// Empty lines, and comments that do not stand further in, belong to what follows.
	for last = min(last, len(s.lines)); last > 1; last-- {
		line := s.lines[last-1]
		inside := strings.TrimSpace(line)
		if inside != "" && (inside[0] != '#' || strings.Index(line, "#") > indent) {
			break
		}
	}
	return s.block(last, indent, keys)
}

// intoFlow adds a field between braces: behind a last value that is plain, else in front, since only beginnings of
// nodes are known.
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

// cut is the text before a node, and from there on.
func (s setter) cut(n *yaml.Node) (before, rest string) {
	at := s.behind(n.Line - 1)
	at += offset(s.text[at:], n.Column)
	return s.text[:at], s.text[at:]
}

// behind is the offset at which a line has ended.
func (s setter) behind(line int) int { return len(strings.Join(s.lines[:min(line, len(s.lines))], "")) }

// flow is the number within braces for each key.
func (s setter) flow(keys []string) string {
	if len(keys) == 0 {
		return s.number
	}
	return "{" + s.field(keys) + "}"
}

func (s setter) field(keys []string) string {
	return s.quote + keys[0] + s.quote + ": " + s.flow(keys[1:])
}

// block is the text with a line for each key behind a line.
func (s setter) block(line, indent int, keys []string) string {
	at := s.behind(line)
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
