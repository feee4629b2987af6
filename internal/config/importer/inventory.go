package importer

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// inventory holds the groups, hosts and variables of an Ansible inventory.
type inventory struct {
	hosts   []*ansibleHost
	byName  map[string]*ansibleHost
	parents map[string][]string // parent groups, by group
	vars    map[string][]*node  // variables defined in the inventory file, by group
	files   map[string][]*node  // variables from files, by group_vars/NAME or host_vars/NAME
}

type ansibleHost struct {
	name     string
	mentions map[string][]*node // the keys that list this host, by group
	vars     []*node            // variables defined in the inventory file
}

// allMentions returns the keys that list the host, ordered by group.
func (h *ansibleHost) allMentions() []*node {
	var mentions []*node
	for _, name := range slices.Sorted(maps.Keys(h.mentions)) {
		mentions = append(mentions, h.mentions[name]...)
	}
	return mentions
}

// allVariables returns every definition of a variable, whether or not it applies to a host.
func (inv *inventory) allVariables() []*node {
	var all []*node
	for _, vars := range inv.vars {
		all = append(all, vars...)
	}
	for _, vars := range inv.files {
		all = append(all, vars...)
	}
	for _, h := range inv.hosts {
		all = append(all, h.vars...)
	}
	return all
}

// readInventory reads the groups in doc, and the group_vars and host_vars directories next to it.
func (c *conversion) readInventory(doc *node) (*inventory, error) {
	inv := &inventory{
		byName: map[string]*ansibleHost{},
		vars:   map[string][]*node{},
		files:  map[string][]*node{},
		// kubespray creates the k8s_cluster group itself if the inventory lacks it.
		parents: map[string][]string{"kube_control_plane": {"k8s_cluster"}, "kube_node": {"k8s_cluster"}},
	}
	for _, g := range doc.children() {
		if err := c.readGroup(inv, g, "all"); err != nil {
			return nil, err
		}
	}
	if err := inv.checkGroupsAsHosts(); err != nil {
		return nil, err
	}

	for _, dir := range []string{"group_vars", "host_vars"} {
		if c.Beside == nil {
			c.note("%s was not read: the inventory came from standard input.", dir)
		} else if err := c.readVariables(inv, dir, ""); err != nil {
			return nil, err
		}
	}
	return inv, nil
}

// checkGroupsAsHosts returns an error if a group is listed among the hosts of another group. Ansible would make a host
// of that name too. A host that has variables, or is in the group of its own name, is meant as a host.
func (inv *inventory) checkGroupsAsHosts() error {
	for _, h := range inv.hosts {
		name := groupName(h.name)
		if _, isGroup := inv.parents[name]; !isGroup || len(h.vars) > 0 || h.mentions[name] != nil {
			continue
		}
		parent := slices.Min(slices.Collect(maps.Keys(h.mentions)))
		return h.mentions[parent][0].errorf("%s is a group, but is listed as a host; expected it under [%s:children], "+
			"or under children in YAML", printable(h.name), printable(parent))
	}
	return nil
}

// groupName maps the group names of kubespray before v2.16 to the current names.
func groupName(name string) string {
	return cmp.Or(cases{"kube-master": "kube_control_plane", "kube-node": "kube_node", "k8s-cluster": "k8s_cluster",
		"calico-rr": "calico_rr"}[name], name)
}

// readGroup adds a group and its child groups to inv.
func (c *conversion) readGroup(inv *inventory, g *node, parent string) error {
	name := groupName(g.name)
	inv.parents[name] = append(inv.parents[name], parent)
	if g.empty() && parent != "all" {
		g.explain(NotNeeded, "groups are resolved to the roles and settings of their hosts")
	}
	inv.vars[name] = append(inv.vars[name], variables(g.get("vars"))...)

	for _, child := range g.get("children").children() {
		if err := c.readGroup(inv, child, name); err != nil {
			return err
		}
	}

	hosts := g.get("hosts")
	for _, entry := range hosts.children() {
		if hosts.kind != mapping {
			return entry.errorf("expected hosts as keys (\"node1:\"), as Ansible does, not as a list")
		}
		if err := c.readHostEntry(inv, entry, name); err != nil {
			return err
		}
	}
	return nil
}

// readHostEntry adds the hosts of an entry such as node[1:3]:2222 to a group.
func (c *conversion) readHostEntry(inv *inventory, entry *node, group string) error {
	if template().MatchString(entry.name) || entry.secretKey() {
		entry.refuse("the host name is a template or looks like a secret: add the host manually")
		return nil
	}

	pattern := entry.name
	port := ""
	if m := hostAndPort().FindStringSubmatch(pattern); m != nil {
		pattern = m[1]
		port = m[2]
	}

	names, err := expand(pattern)
	if err != nil {
		return entry.errorf("%v", err)
	}
	// Each host of a range repeats the variables and the name, so a short entry can use much memory.
	nodesPerHost := 1 + len(entry.kids) + len(pattern)/bytesPerNode
	if err := c.spend(entry.place, len(names)*nodesPerHost); err != nil {
		return err
	}

	for _, name := range names {
		h := inv.byName[name]
		if h == nil {
			h = &ansibleHost{name: name, mentions: map[string][]*node{}}
			inv.byName[name] = h
			inv.hosts = append(inv.hosts, h)
			if port != "" {
				h.vars = []*node{{place: entry.place, name: "ansible_port", raw: port}}
			}
		}
		h.mentions[group] = append(h.mentions[group], entry)
		h.vars = append(h.vars, variables(entry)...)
	}

	if len(inv.hosts) > maxHosts {
		return entry.errorf("more than %d hosts", maxHosts)
	}
	return nil
}

// variables returns the variables defined in n. It includes values encrypted with Ansible Vault, because they still
// override other definitions.
func variables(n *node) []*node {
	if n == nil || n.kind != mapping {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(n.kids), func(k *node) bool { return k.ignored && !k.refused })
}

var (
	hostAndPort = lazyRegexp(`^((?:[^:\[\]]|\[[^\]]*\])+):(\d+)$`)
	hostRange   = lazyRegexp(`^([^\[]*)\[(?:(\d{0,9}):(\d{1,9})|([a-zA-Z]):([a-zA-Z]))(?::([1-9]\d{0,3}))?\](.*)$`)
)

// expand expands Ansible host ranges: node[01:10], rack[a:c], node[1:9:2].
func expand(pattern string) (names []string, err error) {
	if !strings.Contains(pattern, "[") {
		return []string{pattern}, nil
	}
	m := hostRange().FindStringSubmatch(pattern)
	const maxHostName = 253 // the limit of DNS
	if m == nil || len(pattern) > maxHostName {
		return nil, errors.New("invalid host range; expected a range such as node[01:10] or node-[a:f]")
	}
	// The groups are: 1 prefix, 2 and 3 numeric bounds, 4 and 5 letter bounds, 6 step, 7 the rest of the pattern.
	first, _ := strconv.Atoi(m[2])
	last, _ := strconv.Atoi(m[3])
	step, _ := strconv.Atoi(cmp.Or(m[6], "1"))

	format := "%s%d%s"
	if m[4] != "" {
		first = int(m[4][0])
		last = int(m[5][0])
		format = "%s%c%s"
	} else if strings.HasPrefix(m[2], "0") { // keep the zero padding
		format = "%s%0" + strconv.Itoa(len(m[2])) + "d%s"
	}

	suffixes, err := expand(m[7])
	switch {
	case err != nil:
		return nil, err
	case last < first:
		return nil, errors.New("the end of the host range is before its start")
	case ((last-first)/step+1)*len(suffixes) > maxHosts:
		return nil, fmt.Errorf("the range has more than %d hosts", maxHosts)
	}

	for i := first; i <= last; i += step {
		for _, suffix := range suffixes {
			names = append(names, fmt.Sprintf(format, m[1], i, suffix))
		}
	}
	return names, nil
}

// readVariables reads group_vars, host_vars or a subdirectory of either. For a subdirectory, owner is the group or host
// that the variables belong to, such as group_vars/all. For the two top directories, which may be missing, it is empty.
func (c *conversion) readVariables(inv *inventory, dir, owner string) error {
	entries, err := fs.ReadDir(c.Beside, dir)
	if owner == "" && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("reading the variables next to %s: %w", c.File, err)
	}

	preferred := preferredEntries(entries)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") || strings.HasSuffix(e.Name(), "~") {
			continue // Ansible skips hidden files and editor backups
		}

		entry := variableEntry{dir: dir, name: e.Name(), owner: owner}
		stem, supported := cutVariableExtension(e.Name())
		entry.used = supported
		if owner == "" {
			// The entry is named after its owner, and Ansible reads only one entry for each owner. An unknown extension
			// is accepted if it is a part of a host's name, as in node1.example.com.
			entry.owner = dir + "/" + groupName(stem)
			entry.used = preferred[stem] == e.Name() && (supported || inv.byName[stem] != nil)
		}
		if err := c.readVariableEntry(inv, entry); err != nil {
			return err
		}
	}
	return nil
}

// variableExtensions lists the extensions of variable files, in Ansible's order of preference.
var variableExtensions = []string{"", ".yml", ".yaml", ".json"}

// cutVariableExtension returns name without its extension and true, or name and false if the extension is not one of
// variableExtensions.
func cutVariableExtension(name string) (stem string, supported bool) {
	ext := path.Ext(name)
	if !slices.Contains(variableExtensions, ext) {
		return name, false
	}
	return strings.TrimSuffix(name, ext), true
}

// preferredEntries maps each NAME to the first of NAME, NAME.yml, NAME.yaml and NAME.json that exists. Ansible reads
// only that entry.
func preferredEntries(entries []fs.DirEntry) map[string]string {
	preferred := map[string]string{}
	for _, ext := range slices.Backward(variableExtensions) {
		for _, e := range entries {
			if stem, ok := strings.CutSuffix(e.Name(), ext); ok {
				preferred[stem] = e.Name()
			}
		}
	}
	return preferred
}

// variableEntry is a file or directory below group_vars or host_vars.
type variableEntry struct {
	dir, name string
	owner     string // group_vars/NAME or host_vars/NAME
	used      bool   // Ansible reads an entry with this name
}

// readVariableEntry reads a file or directory of variables, or reports that Ansible ignores it.
func (c *conversion) readVariableEntry(inv *inventory, e variableEntry) error {
	name := e.dir + "/" + e.name
	at := place{file: filepath.Join(filepath.Dir(c.File), e.dir, e.name), line: 1}
	info, err := fs.Stat(c.Beside, name)
	const nodesPerEntry = 10 // counting each entry against maxNodes also limits the number of files
	if err := cmp.Or(err, c.spend(at, nodesPerEntry)); err != nil {
		return fmt.Errorf("reading the variables next to %s: %w", c.File, err)
	}

	const maxNesting = 8 // also ends a loop of symbolic links
	switch {
	case e.used && info.IsDir() && strings.Count(e.dir, "/") < maxNesting:
		return c.readVariables(inv, name, e.owner)
	case e.used && info.Mode().IsRegular():
		return c.readVariableFile(inv, name, e.owner, at)
	}
	c.roots = append(c.roots, &node{place: at, outcome: NotNeeded, reason: "Ansible ignores this file"})
	return nil
}

// readVariableFile adds the variables in the file name to those of owner, a group or host. A file that is encrypted
// with Ansible Vault is only reported.
func (c *conversion) readVariableFile(inv *inventory, name, owner string, at place) error {
	file, err := c.Beside.Open(name)
	if err != nil {
		return fmt.Errorf("reading the variables next to %s: %w", c.File, err)
	}
	content, err := io.ReadAll(io.LimitReader(file, MaxBytes+1))
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("reading the variables next to %s: %w", c.File, err)
	}

	text, err := c.decode(at.file, content)
	if isVault(text) {
		c.roots = append(c.roots, &node{place: at, outcome: NotCarried,
			reason: "encrypted with Ansible Vault; if it contains settings other than secrets, import a decrypted copy"})
		return nil
	} else if err != nil {
		return err
	}
	docs, err := c.yaml(at.file, text)
	for _, doc := range docs {
		c.roots = append(c.roots, doc)
		inv.files[owner] = append(inv.files[owner], variables(doc)...)
	}
	return err
}

// groups returns all groups that a host belongs to, with each group's depth below the group "all".
func (inv *inventory) groups(h *ansibleHost) map[string]int {
	depths := map[string]int{"all": 0}
	var depth func(name string) int
	depth = func(name string) int {
		if _, seen := depths[name]; !seen {
			depths[name] = 1 // also breaks cycles
			for _, parent := range inv.parents[name] {
				depths[name] = max(depths[name], depth(parent)+1)
			}
		}
		return depths[name]
	}

	for _, name := range slices.Sorted(maps.Keys(h.mentions)) {
		depth(name)
	}
	return depths
}

// layers returns the variables of a host in Ansible's order of precedence, from lowest to highest.
func (inv *inventory) layers(h *ansibleHost, groups map[string]int) []*node {
	var inline, files []*node
	for _, name := range slices.SortedFunc(maps.Keys(groups), func(a, b string) int {
		return cmp.Or(groups[a]-groups[b], cmp.Compare(a, b))
	}) {
		inline = append(inline, inv.vars[name]...)
		files = append(files, inv.files["group_vars/"+name]...)
	}
	return slices.Concat(inline, files, h.vars, inv.files["host_vars/"+h.name])
}
