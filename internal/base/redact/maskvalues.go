package redact

import (
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// MaskChartValues hides the inline values of charts in a cluster file. Unlike Mask, it leaves all other fields visible.
func MaskChartValues(text string) string {
	return maskLines(text, func(line string) string { return line })
}

// maskLines passes each line through mask, and also hides chart values. It preserves line numbers and line endings.
func maskLines(text string, mask func(line string) string) string {
	valueStarts := findChartValues(text)
	var b strings.Builder
	number := 0
	for line := range strings.Lines(text) {
		number++
		content := strings.TrimRight(line, "\r\n")
		shown := mask(content)
		if valueStart, found := valueStarts[number]; found {
			// Hide from the start of the chart value, or from where mask first changed the line if that is earlier.
			visible := 0
			for visible < min(valueStart, len(shown)) && shown[visible] == content[visible] {
				visible++
			}
			shown = content[:visible] + Hidden
		}
		b.WriteString(shown + line[len(content):])
	}
	return b.String()
}

// valueFinder locates chart values in a text. Lines and columns start at 1, as in the YAML library.
type valueFinder struct {
	lines []string
	// hidden maps a line number to the byte offset from which that line is hidden.
	hidden map[int]int
	// following maps a node to the first node after all its descendants. The library records only where nodes start.
	following map[*yaml.Node]*yaml.Node
	visited   map[*yaml.Node]bool
}

// findChartValues locates the content of all "values" keys in YAML text. It maps the number of each line with such
// content to the byte offset at which the content starts. The content includes its comments, and the anchored nodes
// that its aliases refer to.
func findChartValues(text string) map[int]int {
	if !strings.Contains(text, "values") {
		return nil
	}

	text = strings.ReplaceAll(text, "\r\n", "\n")
	f := valueFinder{lines: strings.Split(text, "\n"), hidden: map[int]int{},
		following: map[*yaml.Node]*yaml.Node{}, visited: map[*yaml.Node]bool{}}
	documents, err := kubeyaml.Documents(text)
	// Node positions are unusable if the text is invalid, or has characters that only YAML counts as line breaks.
	if err != nil || strings.ContainsAny(text, "\r\u0085\u2028\u2029") {
		f.hideUnparsed(text)
		return f.hidden
	}

	root := &yaml.Node{Content: documents}
	f.linkFollowing(root)
	f.hideValues(root)
	f.hideCommentedOut()
	return f.hidden
}

// linkFollowing records the node that follows each descendant of n.
func (f valueFinder) linkFollowing(n *yaml.Node) {
	for i, child := range n.Content {
		f.following[child] = f.following[n]
		if i+1 < len(n.Content) {
			f.following[child] = n.Content[i+1]
		}
		f.linkFollowing(child)
	}
}

// hideValues hides the content of all "values" keys below n.
func (f valueFinder) hideValues(n *yaml.Node) {
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 1 && n.Content[i-1].Value == "values" {
			f.hideLines(n.Content[i-1].Line+1, child.Line-1)
			f.hideNode(child)
		} else {
			f.hideValues(child)
		}
	}
}

// hideNode hides the text from the start of a node to the following node, and the targets of its aliases.
func (f valueFinder) hideNode(n *yaml.Node) {
	if f.visited[n] {
		return
	}

	f.hide(n.Line, len(f.textBefore(n)))
	last := len(f.lines)
	if next := f.following[n]; next != nil {
		// In flow style, the node can end on the line of the following one. That line stays visible only if the
		// following node starts it.
		last = next.Line
		if strings.Trim(f.textBefore(next), " \t-") == "" {
			last--
		}
	}
	lastDescendantLine := f.followAliases(n) // also hides the aliases' targets, and marks n as visited
	f.hideLines(n.Line+1, max(last, lastDescendantLine))
}

// followAliases hides the targets of all aliases in a node, and returns the line of the node's last descendant.
func (f valueFinder) followAliases(n *yaml.Node) (lastLine int) {
	f.visited[n] = true
	if n.Alias != nil {
		f.hideNode(n.Alias)
	}
	lastLine = n.Line
	for _, child := range n.Content {
		lastLine = f.followAliases(child)
	}
	return lastLine
}

// textBefore returns the text that precedes a node on its line.
func (f valueFinder) textBefore(n *yaml.Node) string {
	if n.Line < 1 || n.Line > len(f.lines) {
		return ""
	}
	line := f.lines[n.Line-1]
	column := 0
	for offset := range line { // YAML counts columns in characters, not bytes
		column++
		if column >= n.Column {
			return line[:offset]
		}
	}
	return line
}

// hideCommentedOut hides the rest of a block of comments after a "values" key in it.
func (f valueFinder) hideCommentedOut() {
	inValues := false
	for i, line := range f.lines {
		if text := strings.TrimSpace(line); text != "" && text[0] != '#' {
			inValues = false
		} else if inValues {
			f.hide(i+1, 0)
		} else if key := syntax().valuesKey.FindStringIndex(line); key != nil {
			inValues = true
			f.hide(i+1, key[1])
		}
	}
}

// hideUnparsed hides everything after the first "values" key, because the end of its content is unknown. If there is an
// earlier anchor, to which the values may refer, it starts there.
func (f valueFinder) hideUnparsed(text string) {
	start := syntax().valuesKey.FindStringIndex(text)
	if start == nil {
		return
	}
	if anchor := syntax().anchor.FindStringIndex(text[:start[0]]); anchor != nil {
		start = anchor
	}
	before := text[:start[1]]
	line := 1 + strings.Count(before, "\n")
	f.hide(line, len(before)-strings.LastIndexByte(before, '\n')-1)
	f.hideLines(line+1, len(f.lines))
}

func (f valueFinder) hideLines(first, last int) {
	for line := first; line <= last; line++ {
		f.hide(line, 0)
	}
}

// hide hides a line from the first character at or after an offset that is not white space.
func (f valueFinder) hide(line, offset int) {
	if line < 1 || line > len(f.lines) {
		return
	}
	rest := strings.TrimLeft(f.lines[line-1][offset:], " \t\r")
	offset = len(f.lines[line-1]) - len(rest)
	if earlier, found := f.hidden[line]; rest != "" && (!found || offset < earlier) {
		f.hidden[line] = offset
	}
}
