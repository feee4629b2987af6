package v1alpha1

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Parse reads a cluster file. The name is for messages. What is wrong with it is an InvalidError, which holds all of
// it; what it returns is complete, with defaults filled in and ranges of hosts written out.
func Parse(name string, content []byte) (*Cluster, error) {
	c, _, err := ParseWithWarnings(name, content)
	return c, err
}

// ParseWithWarnings is Parse, and says what has no effect in a file that can be used.
func ParseWithWarnings(name string, content []byte) (*Cluster, []Problem, error) {
	d := &document{file: name, positions: map[string]position{"": {1, 1}}, empty: map[string]bool{}}
	c := &Cluster{}
	v := validation{document: d}
	if root := d.read(content); root != nil {
		d.decode(root, "", reflect.ValueOf(c).Elem())
		if versionForm().MatchString("v" + c.KubernetesVersion) {
			c.KubernetesVersion = "v" + c.KubernetesVersion
		}
		v.check(c)
	}
	d.blame(typos(name, content))
	if len(d.problems) > 0 {
		return nil, sortProblems(d.warnings), InvalidError{sortProblems(d.problems)}
	}
	c.Hosts = v.hosts
	c.setDefaults()
	return c, sortProblems(d.warnings), nil
}

// yamlLine is where a YAML parser says that something is wrong.
var yamlLine = form(`line (\d+): (.*)`)

// countedFromZero are the errors of its parser proper, whose lines it counts from 0, unlike those of its scanner.
var countedFromZero = form(`^did not find expected (key|node content|'-' indicator|',' or |<document start>)`)

// read makes a tree of a file, or says why not.
func (d *document) read(content []byte) *yaml.Node {
	decoder := yaml.NewDecoder(bytes.NewReader(content))
	var n, more yaml.Node
	err := decoder.Decode(&n)
	if errors.Is(err, io.EOF) || err == nil && (len(n.Content) == 0 || n.Content[0].Tag == "!!null") {
		d.say("", "apiVersion, kind, name and hosts", "the file is empty")
		return nil
	}
	if err == nil && d.foreign(n.Content[0]) {
		return nil
	}
	if err == nil {
		err = decoder.Decode(&more)
		if errors.Is(err, io.EOF) || err == nil && (len(more.Content) == 0 || more.Content[0].Tag == "!!null") {
			return n.Content[0] // a file may end with ---
		}
		if err == nil {
			d.positions[""] = position{max(1, more.Line), max(1, more.Column)}
			d.say("", "one document", "the file holds several, separated by ---")
			return nil
		}
	}
	wrong := strings.TrimPrefix(err.Error(), "yaml: ")
	if m := yamlLine().FindStringSubmatch(err.Error()); m != nil {
		if line, err := strconv.Atoi(m[1]); err == nil {
			if wrong = m[2]; countedFromZero().MatchString(wrong) {
				line++
			}
			d.positions[""] = position{line, 1}
		}
	}
	d.notYAML = true
	d.say("", "YAML", "it is not YAML: %s", wrong)
	return nil
}
