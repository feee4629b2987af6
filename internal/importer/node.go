package importer

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"sync"
)

type kind int

const (
	scalar kind = iota
	list
	mapping
)

// place is where a key stands.
type place struct {
	file         string
	line, column int
}

// node is a key of the source with its value. Methods that read take nil for a key that is not there.
type node struct {
	place
	name   string // of a list item: that of its list
	kind   kind
	raw    string // may be a secret: read it by text or peek
	quoted bool   // it is text, whatever it looks like
	kids   []*node
	copied bool // it stands elsewhere, and came here by an alias

	// What the report says if no field came from it. A node passes it on to those in it.
	outcome Outcome
	reason  string
	refused bool // it holds even if some field came from it
	ignored bool // rules do not see it
}

// group holds nodes of several places, for rules to run on. It is no part of the source.
func group(kids []*node) *node { return &node{kind: mapping, kids: kids} }

// explain says why no field comes from a node. The first reason stays.
func (n *node) explain(o Outcome, reason string) {
	if n != nil && n.reason == "" {
		n.outcome, n.reason = o, reason
	}
}

// refuse says why a node that was meant for a field is not carried over.
func (n *node) refuse(format string, a ...any) {
	if n != nil && !n.refused {
		n.outcome, n.reason, n.refused = NotCarried, fmt.Sprintf(format, a...), true
	}
}

func (n *node) empty() bool { return n == nil || n.raw == "" && len(n.kids) == 0 }

// children are the keys or items in a node that count.
func (n *node) children() (kids []*node) {
	if n != nil {
		for _, k := range n.kids {
			if !k.ignored {
				kids = append(kids, k)
			}
		}
	}
	return kids
}

// find returns the nodes at dotted paths, separated by spaces, whose names may have wildcards.
func (n *node) find(patterns string) (found []*node) {
	for pattern := range strings.FieldsSeq(patterns) {
		first, rest, deeper := strings.Cut(pattern, ".")
		for _, k := range n.children() {
			if match, _ := path.Match(first, k.name); !match || n.kind != mapping {
				continue
			} else if deeper {
				found = append(found, k.find(rest)...)
			} else {
				found = append(found, k)
			}
		}
	}
	return found
}

// get is the first that find finds, or nil.
func (n *node) get(patterns string) *node {
	if found := n.find(patterns); len(found) > 0 {
		return found[0]
	}
	return nil
}

// peek is the text of a node; empty if it has none that may be used.
func (n *node) peek() string {
	if n == nil || n.withheld() != "" {
		return ""
	}
	return n.raw
}

// text is peek for a node that is to be carried over: if it has no text that may be used, the report says why.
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

// truth reads a boolean as YAML 1.1 and Ansible write it.
func truth(text string) (value, ok bool) {
	switch strings.ToLower(text) {
	case "true", "yes", "on":
		return true, true
	case "false", "no", "off":
		return false, true
	}
	return false, false
}

func (n *node) isTrue() bool { value, _ := truth(n.peek()); return value }

// items are those of a list, or the parts of a text with commas. These become nodes, so each has its own outcome.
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
	n.kind, n.raw = list, ""
	for part := range strings.SplitSeq(text, ",") {
		n.kids = append(n.kids, &node{place: n.place, name: n.name, raw: strings.TrimSpace(part)})
	}
	return n.kids
}

// form is a regular expression that is compiled on first use: the agent is this program too, and starts often.
func form(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

var (
	secretName = form(`(?i)((^|[-_.]|auth)pass|passw(or)?d|passphrase|secret|token|datasource|` +
		`(secret|access|private|ssh|api|certificate|encryption)[-_]?key([-_]?id)?)$`)
	// A private key, a login in a URL, a bootstrap token, a JWT, or an assignment within the text.
	secretValue = form(`PRIVATE KEY|://[^/\s]*@|[^\s/:@]+:[^\s@]+@|\b[a-z0-9]{6}\.[a-z0-9]{16}($|[^-.\w])|` +
		`\beyJ[\w-]{8,}\.|(?i:passw(or)?d|_pass|secret|token|_key)=`)
	template = form(`\{\{|\{%|\$\{|\$[A-Za-z_]`)
)

// secret says whether a node is one by its name or its value. Nothing in it is shown, not even keys.
func (n *node) secret() bool {
	_, isSwitch := truth(n.raw)
	return !n.empty() && !isSwitch && (secretName().MatchString(n.name) || secretValue().MatchString(n.raw))
}

// secretKey says whether a key has a secret in it, as that of {password:abc} has.
func (n *node) secretKey() bool {
	return strings.ContainsAny(n.name, ":= ") && (secretValue().MatchString(n.name) ||
		secretValue().MatchString(strings.ReplaceAll(n.name, ":", "=")))
}

// withheld is why the value of a node must not be used; empty if it may.
func (n *node) withheld() string {
	switch both := n.name + " " + n.raw; {
	case template().MatchString(both):
		return "it is a template or refers to a variable, and these are not evaluated: set the value by hand"
	case n.secret() || n.secretKey():
		return "it is or holds a secret; a cluster file takes passwords from a file, a variable or a command"
	case strings.ContainsRune(both, '\uFFFD'):
		return "it is not UTF-8: save the file as UTF-8 and import it again"
	}
	return ""
}
