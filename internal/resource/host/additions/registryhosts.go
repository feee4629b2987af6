package additions

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// These mark Kubewright's host tables in a hosts.toml. containerd ignores unknown keys, and the fragments of URLs.
const (
	// OwnMirrorsKey lists the mirrors from the cluster file. Without it, a mirror that has left the cluster file would
	// look like another program's. Unlike a comment, it survives when a program reformats the file.
	OwnMirrorsKey = "kubewright_mirrors"
	// LoginSuffix ends the name of a table that holds a password.
	LoginSuffix = "#login"
)

// earlierHeader starts the files of releases that wrote no OwnMirrorsKey, and kept no additions.
const earlierHeader = "# Kubewright wrote this"

// hostsFile is a hosts.toml.
type hostsFile struct {
	// Server holds the settings before the first table. They all count as Kubewright's.
	Server map[string]any
	// Hosts holds the host tables, in the order in which containerd tries them.
	Hosts []hostTable
}

type hostTable struct {
	Name     string
	Settings any
	own      bool
}

func (h hostTable) isLogin() bool { return strings.HasSuffix(h.Name, LoginSuffix) }

func parseHosts(content []byte) (hostsFile, error) {
	var f hostsFile
	if err := toml.Unmarshal(content, &f.Server); err != nil {
		return hostsFile{}, err
	}
	tables, _ := f.Server["host"].(map[string]any)
	delete(f.Server, "host")
	mirrors, listsMirrors := f.Server[OwnMirrorsKey].([]any)
	allOwn := !listsMirrors && bytes.HasPrefix(content, []byte(earlierHeader))

	for _, name := range hostOrder(content) {
		h := hostTable{Name: name, Settings: tables[name]}
		h.own = allOwn || h.isLogin() || slices.Contains(mirrors, any(name))
		f.Hosts = append(f.Hosts, h)
	}
	return f, nil
}

// hostOrder returns the names of the host tables in a valid file, in their order, which Unmarshal loses.
func hostOrder(content []byte) (names []string) {
	var parser unstable.Parser
	parser.Reset(content)
	for parser.NextExpression() {
		expression := parser.Expression()
		if expression.Kind != unstable.Table {
			continue
		}
		var key []string
		for parts := expression.Key(); parts.Next(); {
			key = append(key, string(parts.Node().Data))
		}
		if len(key) >= 2 && key[0] == "host" && !slices.Contains(names, key[1]) {
			names = append(names, key[1])
		}
	}
	return names
}

func renderHosts(hosts []hostTable) (text []byte, err error) {
	for _, h := range hosts {
		table, err := toml.Marshal(map[string]any{"host": map[string]any{h.Name: h.Settings}})
		if err != nil {
			return nil, err
		}
		text = append(text, '\n')
		text = append(text, bytes.TrimPrefix(table, []byte("[host]\n"))...) // a table may be declared only once
	}
	return text, nil
}

func hostsSettings(content []byte) ([]byte, error) {
	f, err := parseHosts(content)
	if err != nil {
		return nil, err
	}
	f.Hosts = slices.DeleteFunc(f.Hosts, func(h hostTable) bool { return !h.own })
	if len(f.Hosts) == 0 {
		f.Hosts = nil // an empty list has another encoding
	}
	return json.Marshal(f)
}

// mergeHosts adds the other programs' tables of existing to desired. Those that no table of Kubewright precedes come
// first, because a cache is useless after the registry itself.
func mergeHosts(desired, existing []byte) ([]byte, error) {
	want, err := parseHosts(desired)
	if err != nil {
		return nil, err
	}
	have, err := parseHosts(existing)
	if err != nil {
		return nil, err
	}

	var first, last []hostTable
	followsOwn := false
	for _, h := range have.Hosts {
		switch {
		case h.own || slices.ContainsFunc(want.Hosts, func(w hostTable) bool { return w.Name == h.Name }):
			followsOwn = true
		case followsOwn:
			last = append(last, h)
		default:
			first = append(first, h)
		}
	}

	firstText, err := renderHosts(first)
	if err != nil {
		return nil, err
	}
	lastText, err := renderHosts(last)
	if err != nil {
		return nil, err
	}
	tablesStart := bytes.Index(desired, []byte("\n[host."))
	if tablesStart < 0 {
		tablesStart = len(desired)
	}
	return slices.Concat(desired[:tablesStart], firstText, desired[tablesStart:], lastText), nil
}

// WithoutLogins returns a hosts.toml without the tables in which Kubewright stores passwords, and whether it had any.
// Nothing remains of a file that has such a table and cannot be parsed.
func WithoutLogins(content []byte) (rest []byte, hadLogins bool) {
	f, err := parseHosts(content)
	if err != nil {
		return nil, bytes.Contains(content, []byte(LoginSuffix))
	}
	if !slices.ContainsFunc(f.Hosts, hostTable.isLogin) {
		return content, false
	}

	server, err := toml.Marshal(f.Server)
	if err != nil {
		return nil, true
	}
	tables, err := renderHosts(slices.DeleteFunc(f.Hosts, hostTable.isLogin))
	if err != nil {
		return nil, true
	}
	return append(server, tables...), true
}
