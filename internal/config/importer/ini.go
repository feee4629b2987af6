package importer

import (
	"cmp"
	"strings"
)

var (
	iniSection  = lazyRegexp(`^\[([^:\]\s]+)(?::(vars|children|hosts))?\]\s*([#;].*)?$`)
	iniVariable = lazyRegexp(`^([A-Za-z_][\w.-]*)\s*=\s*(.*)$`)
	// Ansible strips a trailing comment after a quoted value. After an unquoted value, it does so only for a number or
	// a boolean.
	iniLiteral = lazyRegexp(`^(?:"([^"]*)"|'([^']*)'|(\d+|True|False))\s*(?:#.*)?$`)
)

// isINI reports whether text looks like an Ansible inventory in INI format.
func isINI(text string) bool {
	for line := range strings.Lines(text) {
		if iniSection().MatchString(strings.TrimSpace(line)) {
			return true
		} else if name, _, _ := strings.Cut(line, " "); strings.HasSuffix(strings.TrimSpace(name), ":") &&
			!strings.ContainsAny(name, "#;") {
			return false // a YAML key
		}
	}
	return false
}

// ini parses an INI inventory into the same tree as a YAML inventory: groups with hosts, vars and children. Errors do
// not quote the line, which may contain a password.
func (r *reader) ini(file, text string) ([]*node, error) {
	root := group(nil)
	at := place{file: file}
	var section *node
	beginSection := func(name, part string) {
		section = &node{place: at, name: part, kind: mapping}
		root.kids = append(root.kids, &node{place: at, name: name, kind: mapping, kids: []*node{section}})
	}

	for line := range strings.Lines(text) {
		at.line++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		if err := r.spend(at, 1); err != nil {
			return nil, err
		}
		if m := iniSection().FindStringSubmatch(line); m != nil {
			beginSection(m[1], cmp.Or(m[2], "hosts"))
			continue
		}

		if section == nil {
			beginSection("ungrouped", "hosts")
		}
		if err := r.iniEntry(section, &at, line); err != nil {
			return nil, err
		}
	}
	return []*node{root}, nil
}

// iniEntry adds a line to its section: a variable in a vars section, or else a host or group with its variables. It
// advances at.column for each variable, which gives each a distinct place.
func (r *reader) iniEntry(section *node, at *place, line string) error {
	owner := section
	assignments := []string{line}
	if section.name != "vars" {
		fields, ok := shellWords(line)
		if !ok || len(fields) == 0 {
			return at.errorf("unclosed quote")
		}
		if strings.Contains(fields[0], "=") || (line[0] == '[' && strings.HasSuffix(line, "]")) {
			return at.errorf("expected a host, a group, or [GROUP], [GROUP:vars] or [GROUP:children]")
		}
		owner = &node{place: *at, name: fields[0], kind: mapping}
		assignments = fields[1:]
		section.kids = append(section.kids, owner)
	}

	for _, assignment := range assignments {
		at.column++
		v, err := r.iniVariable(*at, assignment)
		if err != nil {
			return err
		}
		owner.kids = append(owner.kids, v)
	}
	return nil
}

// iniVariable parses one name=value assignment into a node.
func (r *reader) iniVariable(at place, assignment string) (*node, error) {
	m := iniVariable().FindStringSubmatch(assignment)
	if m == nil {
		return nil, at.errorf("expected name=value; put a value with spaces in quotes")
	}
	variable := &node{place: at, name: m[1], raw: m[2]}
	if literal := iniLiteral().FindStringSubmatch(variable.raw); literal != nil {
		variable.raw = literal[1] + literal[2] + literal[3] // only one of the alternatives has matched
	}

	// Python lists and dictionaries are also valid YAML. As in Ansible, a value that does not parse remains a string.
	if strings.IndexAny(variable.raw, "[{") == 0 && variable.withheld() == "" {
		if docs, err := r.yaml(at.file, "v: "+variable.raw); err == nil && len(docs) == 1 {
			parsed := docs[0].kids[0] // the value of the dummy key v
			variable.kind = parsed.kind
			variable.kids = parsed.kids
			variable.raw = ""
			variable.moveInto(m[1], at)
		}
	}
	return variable, r.spend(at, 1)
}

// moveInto sets the name and source position of a node that was parsed separately.
func (n *node) moveInto(name string, at place) {
	n.name = name
	n.place = at
	for _, k := range n.kids {
		if n.kind == mapping {
			name = k.name
		}
		k.moveInto(name, at)
	}
}
