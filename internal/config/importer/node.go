package importer

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/base/lists"
)

type kind int

const (
	scalar kind = iota
	list
	mapping
)

// place is the position of a key in a source file.
type place struct {
	file         string
	line, column int
}

// node is a key in the source and its value. Read-only methods accept a nil node, which stands for a missing key.
type node struct {
	place
	name   string // a list item has the name of its list
	kind   kind
	raw    string // may be a secret: access it through text or peek
	quoted bool   // always a string, even if it looks like a number
	kids   []*node
	copied bool // copied here from elsewhere by a YAML alias

	// outcome and reason are reported if no field came from the node. Descendants inherit them.
	outcome Outcome
	reason  string
	refused bool // report outcome even if a field came from the node
	ignored bool // hidden from rules
}

// group wraps nodes from different places in a mapping, so that rules can be applied to them. The mapping is not part
// of the source.
func group(kids []*node) *node { return &node{kind: mapping, kids: kids} }

// explain records why no field comes from a node. The first reason is kept.
func (n *node) explain(o Outcome, reason string) {
	if n != nil && n.reason == "" {
		n.outcome = o
		n.reason = reason
	}
}

// refuse records why a node that maps to a field is not carried over. It overrides a reason from explain.
func (n *node) refuse(format string, a ...any) {
	if n != nil && !n.refused {
		n.outcome = NotCarried
		n.reason = fmt.Sprintf(format, a...)
		n.refused = true
	}
}

func (n *node) empty() bool { return n == nil || (n.raw == "" && len(n.kids) == 0) }

// children returns the keys or items of a node, except for ignored ones.
func (n *node) children() (kids []*node) {
	if n != nil {
		kids = lists.Filter(n.kids, func(k *node) bool { return !k.ignored })
	}
	return kids
}

// find returns the nodes that match patterns, a space-separated list of dotted paths that may contain wildcards.
func (n *node) find(patterns string) (found []*node) {
	for pattern := range strings.FieldsSeq(patterns) {
		first, rest, deeper := strings.Cut(pattern, ".")
		for _, k := range n.children() {
			match, _ := path.Match(first, k.name)
			if !match || n.kind != mapping { // a list item has the name of its list, but is no key
				continue
			}
			if deeper {
				found = append(found, k.find(rest)...)
			} else {
				found = append(found, k)
			}
		}
	}
	return found
}

// get returns the first result of find, or nil.
func (n *node) get(patterns string) *node {
	if found := n.find(patterns); len(found) > 0 {
		return found[0]
	}
	return nil
}

// peek returns the value of a node, or "" if the value must not be used (see withheld).
func (n *node) peek() string {
	if n == nil || n.withheld() != "" {
		return ""
	}
	return n.raw
}

// text returns the value of a node that is being carried over. If the node has no usable scalar value, text records the
// reason for the report and returns false.
func (n *node) text() (string, bool) {
	switch {
	case n == nil:
	case n.withheld() != "":
		n.refuse("%s", n.withheld())
	case n.kind != scalar:
		n.refuse("expected a single value")
	default:
		return n.raw, true
	}
	return "", false
}

// parseBool parses a boolean in YAML 1.1 and Ansible syntax.
func parseBool(text string) (value, ok bool) {
	switch strings.ToLower(text) {
	case "true", "yes", "on":
		return true, true
	case "false", "no", "off":
		return false, true
	}
	return false, false
}

func (n *node) isTrue() bool { value, _ := parseBool(n.peek()); return value }

func (n *node) isFalse() bool { value, ok := parseBool(n.peek()); return ok && !value }

// isZero reports whether a node has a value that Go programs write for a field that is not set.
func (n *node) isZero() bool { return n.isFalse() || n.peek() == "0" || n.peek() == "0s" }

// items returns the items of a list or of a comma-separated string. The parts of a string become nodes, so that the
// report lists each separately.
func (n *node) items() []*node {
	if n.empty() || n.kind != scalar {
		return n.children()
	}
	text, ok := n.text()
	if !ok {
		return nil
	}
	if !strings.Contains(text, ",") {
		return []*node{n}
	}

	n.kind = list
	n.raw = ""
	for part := range strings.SplitSeq(text, ",") {
		n.kids = append(n.kids, &node{place: n.place, name: n.name, raw: strings.TrimSpace(part)})
	}
	return n.kids
}

// lazyRegexp returns a regular expression that is compiled on first use. The agent is the same binary and starts often,
// so startup must be cheap.
func lazyRegexp(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

var (
	secretName = lazyRegexp(`(?i)((^|[-_.]|auth)pass|passw(or)?d|passphrase|secret|token|datasource|` +
		`(secret|access|private|ssh|api|certificate|encryption)[-_]?key([-_]?id)?)$`)
	// Matches a private key, credentials in a URL, a bootstrap token, a JWT or an embedded assignment of a secret.
	secretValue = lazyRegexp(`PRIVATE KEY|://[^/\s]*@|[^\s/:@]+:[^\s@]+@|\b[a-z0-9]{6}\.[a-z0-9]{16}($|[^-.\w])|` +
		`\beyJ[\w-]{8,}\.|(?i:passw(or)?d|_pass|secret|token|_key)=`)
	template = lazyRegexp(`\{\{|\{%|\$\{|\$[A-Za-z_]`)
)

// secret reports whether a node's name or value looks like a secret. Nothing inside such a node is shown, not even its
// keys.
func (n *node) secret() bool {
	_, isSwitch := parseBool(n.raw)
	return !n.empty() && !isSwitch && (secretName().MatchString(n.name) || secretValue().MatchString(n.raw))
}

// secretKey reports whether the key itself contains a secret, as happens when YAML parses {password:abc}.
func (n *node) secretKey() bool {
	return strings.ContainsAny(n.name, ":= ") && (secretValue().MatchString(n.name) ||
		secretValue().MatchString(strings.ReplaceAll(n.name, ":", "=")))
}

// withheld returns the reason why a node's value must not be used, or "" if it may be.
func (n *node) withheld() string {
	switch both := n.name + " " + n.raw; {
	case template().MatchString(both):
		return "templates and variable references are not evaluated: set the value manually"
	case n.secret() || n.secretKey():
		return "it contains a secret; a cluster file reads passwords from a file, an environment variable or a command"
	case strings.ContainsRune(both, '\uFFFD'):
		return "it is not valid UTF-8: save the file as UTF-8 and import it again"
	}
	return ""
}
