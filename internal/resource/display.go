package resource

import "strings"

// ParseID returns the ID whose string form is s.
func ParseID(s string) ID {
	kind, name, _ := strings.Cut(s, " ")
	return ID{Kind: kind, Name: name}
}

// Display names the resource or probe for users: "node m5" for "node-rejoined m5". It returns the string form for a
// kind without a label, such as one that another release recorded.
func (id ID) Display() string {
	if !HasLabel(id.Kind) {
		return id.String()
	}
	return strings.Replace(labels[id.Kind], "NAME", id.Name, 1)
}

// Display is like ID.Display, for the string form of an ID. The empty string stays empty.
func Display(id string) string { return strings.TrimSpace(ParseID(id).Display()) }

// HasLabel reports whether Display has words for a kind.
func HasLabel(kind string) bool { return labels[kind] != "" }

// DescribeFailure prefixes a probe's message with the probe's subject, given the string form of its ID. Many messages
// start with the subject, because status shows them alone, so it is not repeated.
func DescribeFailure(id, message string) string {
	subject := Display(id)
	if strings.HasPrefix(message, subject+": ") || strings.HasPrefix(message, subject+" ") {
		return message
	}
	return subject + ": " + message
}
