// Package clusterfile edits the hosts or a numeric field of a cluster file while preserving its comments, order and
// formatting. Each result is checked to be valid and to differ from the original only in the requested change. The
// package works on text and does no file I/O.
package clusterfile

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// Add inserts hosts after the last host that has one of the given roles, using the same formatting. Names and addresses
// may be ranges. file is the file name for messages. If the result would be invalid, the error wraps a
// v1alpha1.InvalidError.
func Add(file string, content []byte, roles []v1alpha1.Role, hosts ...v1alpha1.Host) ([]byte, error) {
	f, err := parseForEditing(file, content)
	if err != nil {
		return nil, err
	}
	wantedHosts := maps.Clone(f.hosts)
	insertAfter := len(f.items) - 1
	for i, entry := range f.items {
		entryRoles := f.hosts[entry.names[0]].Roles // all hosts of a range have the same roles
		if slices.ContainsFunc(entryRoles, func(r v1alpha1.Role) bool { return slices.Contains(roles, r) }) {
			insertAfter = i
		}
	}

	for _, h := range hosts {
		names, err := v1alpha1.Names(h.Name)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if _, taken := wantedHosts[name]; taken {
				return nil, fmt.Errorf("%s already has a host named %s", file, name)
			}
			wantedHosts[name] = v1alpha1.Host{Name: name}
		}
		previous := f.items[insertAfter]
		previous.after = append(previous.after, f.formatHost(previous, h, roles)...)
	}
	return f.assemble(wantedHosts)
}

// Remove deletes the named hosts. If a host is part of a range, the range is split.
func Remove(file string, content []byte, names ...string) ([]byte, error) {
	f, err := parseForEditing(file, content, names...)
	if err != nil {
		return nil, err
	}
	wantedHosts := maps.Clone(f.hosts)
	for _, name := range names {
		if _, err := f.item(name); err != nil {
			return nil, err
		}
		delete(wantedHosts, name)
	}

	isControlPlane := func(h v1alpha1.Host) bool { return slices.Contains(h.Roles, v1alpha1.ControlPlane) }
	if !slices.ContainsFunc(slices.Collect(maps.Values(wantedHosts)), isControlPlane) {
		return nil, fmt.Errorf("cannot remove %s: a cluster needs at least one control plane node; to delete the "+
			"whole cluster, run \"kubewright reset --all\"", strings.Join(names, ", "))
	}

	for _, entry := range f.items {
		kept, err := f.linesWithout(entry, names)
		if err != nil {
			return nil, err
		}
		if len(kept) == 0 {
			f.dropComment(entry)
		}
		entry.lines = kept
	}
	return f.assemble(wantedHosts)
}

// linesWithout returns the lines of an entry without the removed hosts. Each run of remaining hosts in a range becomes
// an entry of its own.
func (f *text) linesWithout(it *item, removed []string) ([]string, error) {
	var kept []string
	begin := 0
	for end := range len(it.names) + 1 {
		if end < len(it.names) && !slices.Contains(removed, it.names[end]) {
			continue // the run goes on
		}
		if begin < end {
			lines, err := f.part(it, begin, end, nil)
			if err != nil {
				return nil, err
			}
			kept = append(kept, lines...)
		}
		begin = end + 1
	}
	return kept, nil
}

// Replace changes the address of a host and, if newName is not empty, its name. The host's other settings are kept.
func Replace(file string, content []byte, name, address, newName string) ([]byte, error) {
	f, err := parseForEditing(file, content, name)
	if err != nil {
		return nil, err
	}
	entry, err := f.item(name)
	if err != nil {
		return nil, err
	}

	if newName == "" {
		newName = name
	}
	wantedHosts := maps.Clone(f.hosts)
	delete(wantedHosts, name)
	if _, taken := wantedHosts[newName]; taken {
		return nil, fmt.Errorf("%s already has a host named %s", file, newName)
	}

	oldHost := f.hosts[name]
	if oldHost.Address == address && newName == name {
		return content, nil
	}

	for _, key := range addressLists() {
		if len(entry.value(key).Content) > 0 {
			return nil, fmt.Errorf("host %s has %s, which cannot be derived for the new machine: edit the address and this field manually in %s",
				name, key, file)
		}
	}

	wantedHosts[newName] = v1alpha1.Host{Name: newName} // with only a name, assemble allows the host to change
	var lines []string
	position := slices.Index(entry.names, name)
	// Split the entry into the hosts before this one, the host itself and those after it, and omit empty parts.
	for _, span := range [][2]int{{0, position}, {position, position + 1}, {position + 1, len(entry.names)}} {
		begin := span[0]
		end := span[1]
		if begin == end {
			continue
		}
		var overrides map[string]string
		if begin == position {
			overrides = map[string]string{"name": newName, "address": address}
		}
		part, err := f.part(entry, begin, end, overrides)
		if err != nil {
			return nil, err
		}
		lines = append(lines, part...)
	}

	entry.lines = lines
	return f.assemble(wantedHosts)
}

// text is a cluster file split into lines and host entries.
type text struct {
	file  string
	lines []string // including line endings
	save  func(string) []byte
	items []*item
	hosts map[string]v1alpha1.Host // parsed hosts, by name
}

// item is one entry of the hosts list: a host or a range of hosts.
type item struct {
	node        *yaml.Node
	names       []string
	first, last int      // line range; last is exclusive
	lines       []string // replacement lines
	after       []string // lines to insert after the entry
}

// errUnsupportedSyntax reports that the hosts list uses YAML syntax that this package cannot edit.
var errUnsupportedSyntax = errors.New("this command cannot edit the YAML syntax used for hosts: edit them manually")

// parseForEditing parses a cluster file and locates the lines of each entry in its hosts list. changed names the
// existing hosts that the edit affects, which must not come from an included file.
func parseForEditing(file string, content []byte, changed ...string) (*text, error) {
	spec, err := v1alpha1.Parse(file, content)
	if err != nil {
		return nil, err
	}
	if err := refuseIncluded(content, func(name string) bool { return slices.Contains(changed, name) }); err != nil {
		return nil, err
	}

	// Only the main file is edited. save restores its encoding, and repack adds the included files again.
	mainFile, repack := splitOwn(content)
	body, err := editable(file, mainFile)
	if err != nil {
		return nil, err
	}
	f := &text{file: file, lines: slices.Collect(strings.Lines(body)), hosts: map[string]v1alpha1.Host{},
		save: func(edited string) []byte { return repack(encodeLike(mainFile, edited)) }}
	for _, h := range spec.Hosts {
		f.hosts[h.Name] = h
	}

	var document yaml.Node
	if err := yaml.Unmarshal(mainFile, &document); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	root := document.Content[0]
	hostList, end := f.findHosts(root)
	if hostList == nil || len(hostList.Content) == 0 {
		anyHost := func(string) bool { return true }
		if err := refuseIncluded(content, anyHost); err != nil { // the error names the included file to edit
			return nil, fmt.Errorf("%s lists no hosts itself: %w", file, err)
		}
	}
	if root.Style&yaml.FlowStyle != 0 || !isBlockList(hostList) {
		return nil, fmt.Errorf("%s: %w", file, errUnsupportedSyntax)
	}

	for i, n := range hostList.Content {
		limit := end
		if i+1 < len(hostList.Content) {
			limit = hostList.Content[i+1].Line - 1
		}
		entry, err := f.readItem(n, limit)
		if err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", file, n.Line, err)
		}
		f.items = append(f.items, entry)
	}
	return f, nil
}

func isBlockList(n *yaml.Node) bool {
	return n != nil && n.Kind == yaml.SequenceNode && n.Style&yaml.FlowStyle == 0
}

// findHosts returns the value of the hosts field, or nil, and the index of the line where the next field starts or the
// document ends.
func (f *text) findHosts(root *yaml.Node) (list *yaml.Node, end int) {
	end = len(f.lines)
	endsDocument := func(line string) bool { return strings.HasPrefix(line, "---") || strings.HasPrefix(line, "...") }
	if i := slices.IndexFunc(f.lines[root.Line:], endsDocument); i >= 0 {
		end = root.Line + i
	}

	for i := 0; i+1 < len(root.Content); i += 2 {
		switch key := root.Content[i]; {
		case key.Value == "hosts":
			list = root.Content[i+1]
		case list != nil: // a field after hosts
			end = min(end, key.Line-1)
		}
	}
	return list, end
}

// readItem returns the entry for a node of the hosts list. The entry ends before the line with the index limit.
func (f *text) readItem(n *yaml.Node, limit int) (*item, error) {
	it := &item{node: n, first: n.Line - 1, last: limit}
	indent, _, hasDash := strings.Cut(f.lines[it.first], "-")
	if n.Kind != yaml.MappingNode || !hasDash || strings.TrimSpace(indent) != "" {
		return nil, errUnsupportedSyntax
	}

	names, err := v1alpha1.Names(it.value("name").Value)
	if err != nil {
		return nil, err
	}
	it.names = names

	for it.last-1 > it.first && separatesItems(f.lines[it.last-1], len(indent)) {
		it.last--
	}
	it.lines = f.lines[it.first:it.last]
	return it, nil
}

// separatesItems reports whether a line at the end of an entry does not belong to it: the line is blank, or is a
// comment that is not indented more than the entry's dash.
func separatesItems(line string, dashIndent int) bool {
	if strings.TrimSpace(line) == "" {
		return true
	}
	unindented := strings.TrimLeft(line, " ")
	return strings.HasPrefix(unindented, "#") && len(line)-len(unindented) <= dashIndent
}

// addressLists returns the host fields that list additional addresses of the machine.
func addressLists() []string { return []string{"internalAddresses", "kubeletSANs"} }

// value returns the value of a field in the entry, or an empty node if the field is absent.
func (it *item) value(key string) *yaml.Node {
	for i := 0; i+1 < len(it.node.Content); i += 2 {
		if it.node.Content[i].Value == key {
			return it.node.Content[i+1]
		}
	}
	return &yaml.Node{}
}

// item returns the entry that contains the named host.
func (f *text) item(name string) (*item, error) {
	for _, it := range f.items {
		if slices.Contains(it.names, name) {
			return it, nil
		}
	}
	return nil, fmt.Errorf("%s has no host named %s", f.file, name)
}

// part returns the lines of an entry restricted to its hosts from begin to end, with end exclusive. overrides holds
// new field values for a single host.
func (f *text) part(entry *item, begin, end int, overrides map[string]string) ([]string, error) {
	if begin == 0 && end == len(entry.names) && overrides == nil {
		return f.lines[entry.first:entry.last], nil
	}

	type change struct {
		node *yaml.Node
		to   string
	}
	var changes []change
	// narrow records the new value of a node: its override, or else the part of its range that remains.
	narrow := func(n *yaml.Node, key string, subrange func(value string, begin, end int) (string, error)) error {
		to, err := subrange(n.Value, begin, end)
		if value, ok := overrides[key]; ok {
			to = value
		}
		changes = append(changes, change{node: n, to: to})
		return err
	}

	err := errors.Join(narrow(entry.value("name"), "name", v1alpha1.PartOfNames),
		narrow(entry.value("address"), "address", v1alpha1.PartOfAddresses))
	for _, key := range addressLists() {
		for _, n := range entry.value(key).Content {
			err = errors.Join(err, narrow(n, key, v1alpha1.PartOfAddresses))
		}
	}
	if err != nil {
		return nil, err
	}

	// Apply the changes from last to first, so that earlier positions stay valid.
	slices.SortFunc(changes, func(a, b change) int {
		if a.node.Line != b.node.Line {
			return b.node.Line - a.node.Line
		}
		return b.node.Column - a.node.Column
	})

	lines := slices.Clone(f.lines[entry.first:entry.last])
	for _, c := range changes {
		lineIndex := c.node.Line - 1 - entry.first
		if lineIndex < 0 || lineIndex >= len(lines) {
			return nil, fmt.Errorf("%s, line %d: %w", f.file, entry.node.Line, errUnsupportedSyntax)
		}
		line, ok := withScalar(lines[lineIndex], c.node, c.to)
		if !ok {
			return nil, fmt.Errorf("%s, line %d: %w", f.file, c.node.Line, errUnsupportedSyntax)
		}
		lines[lineIndex] = line
	}
	return lines, nil
}

// withScalar replaces the scalar n in line with newValue, keeping the quoting style. It reports false if the line does
// not spell the scalar literally at its position.
func withScalar(line string, n *yaml.Node, newValue string) (string, bool) {
	start := offset(line, n.Column)
	quote := ""
	switch n.Style {
	case yaml.DoubleQuotedStyle:
		quote = `"`
	case yaml.SingleQuotedStyle:
		quote = "'"
	}

	rest, ok := strings.CutPrefix(line[start:], quote+n.Value+quote)
	if !ok {
		return "", false
	}
	newValue = quote + newValue + quote
	// An unquoted scalar gets quotes if its new value needs them. An unquoted range, such as w[1-3], stays unquoted.
	wasRange := strings.Contains(n.Value, "[")
	if quote == "" && n.Value != newValue && !wasRange {
		newValue = quoted(newValue)
	}
	return line[:start] + newValue + rest, true
}

// offset converts a YAML column, which counts characters from 1, to a byte offset.
func offset(line string, column int) int {
	for at := range line {
		column--
		if column == 0 {
			return at
		}
	}
	return len(line)
}

// formatHost returns the lines for a new host, formatted like an existing entry.
func (f *text) formatHost(model *item, h v1alpha1.Host, roles []v1alpha1.Role) []string {
	line := f.lines[model.first]
	newline := lineEnd(f.lines[0])
	// Reuse the model's indentation and dash. If anything else precedes its first field, keep only these two.
	prefix := line[:offset(line, model.node.Column)]
	if strings.TrimSpace(prefix) != "-" {
		prefix = line[:strings.Index(line, "-")] + "- "
	}
	var roleNames []string
	for _, r := range roles {
		roleNames = append(roleNames, string(r))
	}

	fields := []string{"name: " + quoted(h.Name), "address: " + quoted(h.Address),
		"roles: [" + strings.Join(roleNames, ", ") + "]"}
	if h.Pool != "" {
		fields = append(fields, "pool: "+quoted(h.Pool))
	}
	if model.node.Style&yaml.FlowStyle != 0 {
		return []string{prefix + "{" + strings.Join(fields, ", ") + "}" + newline}
	}

	var lines []string
	for _, field := range fields {
		lines = append(lines, prefix+field+newline)
		prefix = strings.Repeat(" ", len(prefix)) // only the first line has the dash
	}
	return lines
}

// plain matches the values that need no quotes: names and IPv4 addresses.
var plain = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([a-z][a-z0-9.-]*|[0-9]+(\.[0-9]+){3}(-[0-9]+(\.[0-9]+){3})?)$`)
})

func quoted(s string) string {
	if plain().MatchString(s) {
		return s
	}
	return strconv.Quote(s)
}

// dropComment extends an entry to include the comment directly above it, so that both are removed. It does not if the
// next entry follows immediately, because the comment may then apply to both.
func (f *text) dropComment(it *item) {
	i := slices.Index(f.items, it)
	if i+1 < len(f.items) && f.items[i+1].first == it.last {
		return
	}
	least := 0
	if i > 0 {
		least = f.items[i-1].last
	}
	for it.first > least && strings.HasPrefix(strings.TrimSpace(f.lines[it.first-1]), "#") {
		it.first--
	}
}

// assemble joins the edited lines and verifies that the result has exactly the hosts in want, and that existing hosts
// are unchanged.
func (f *text) assemble(want map[string]v1alpha1.Host) ([]byte, error) {
	var b strings.Builder
	nextLine := 0
	write := func(lines []string) {
		for _, l := range lines {
			if b.Len() > 0 && !strings.HasSuffix(b.String(), "\n") { // the file's last line may lack a line ending
				b.WriteString(lineEnd(f.lines[0]))
			}
			b.WriteString(l)
		}
	}

	for _, entry := range f.items {
		write(f.lines[nextLine:entry.first])
		write(entry.lines)
		write(entry.after)
		nextLine = entry.last
	}

	write(f.lines[nextLine:])
	edited := f.save(b.String())
	spec, err := v1alpha1.Parse(f.file, edited)
	if err != nil {
		return nil, fmt.Errorf("%s was not changed, because the result would be invalid:\n%w", f.file, err)
	}

	got := map[string]v1alpha1.Host{}
	for _, h := range spec.Hosts {
		got[h.Name] = h
		original, existed := f.hosts[h.Name]
		mustBeUnchanged := existed && want[h.Name].Address != "" // added and replaced hosts have only a name in want
		if _, wanted := want[h.Name]; !wanted || (mustBeUnchanged && !reflect.DeepEqual(h, original)) {
			return nil, fmt.Errorf("%s: %w", f.file, errUnsupportedSyntax)
		}
	}

	if len(got) != len(want) {
		return nil, fmt.Errorf("%s: %w", f.file, errUnsupportedSyntax)
	}
	return edited, nil
}
