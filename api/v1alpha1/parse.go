package v1alpha1

import (
	"bytes"
	"errors"
	"io"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// Parse parses and validates a cluster file. name is used in messages. If the file is invalid, the error is an
// InvalidError that lists all problems. The result has defaults filled in and host ranges expanded. A file with
// include must be packed first; see Pack.
func Parse(name string, content []byte) (*Cluster, error) {
	c, _, err := ParseWithWarnings(name, content)
	return c, err
}

// ParseWithWarnings is like Parse, but also returns warnings, such as for settings that have no effect.
func ParseWithWarnings(name string, content []byte) (*Cluster, []Problem, error) {
	return ParseOn(nil, name, content)
}

// ParseOn is like ParseWithWarnings, but also warns about the files, programs and environment variables that the
// cluster file names and the workstation lacks. A nil workstation is not checked.
func ParseOn(w Workstation, name string, content []byte) (*Cluster, []Problem, error) {
	return new(validation).parse(w, name, content)
}

// ParseObserved is like Parse, but accepts any number of etcd members, and hosts that lack an IP family. It lets an
// import examine a running cluster that has these faults. The result must not be applied.
func ParseObserved(name string, content []byte) (*Cluster, error) {
	c, _, err := (&validation{observed: true}).parse(nil, name, content)
	return c, err
}

// parse decodes and validates a cluster file, and returns the cluster with its defaults, and the warnings. The error is
// an InvalidError. workstation may be nil, which skips the checks of local files, programs and variables.
func (v *validation) parse(workstation Workstation, name string, content []byte) (*Cluster, []Problem, error) {
	d := decodeFile(name, content)
	c := d.cluster
	v.document = d.document
	if d.root != nil {
		// Accept a version without the leading "v".
		if versionForm().MatchString("v" + c.KubernetesVersion) {
			c.KubernetesVersion = "v" + c.KubernetesVersion
		}
		// If decoding stopped at a size limit, validation would report the rest of the file as missing.
		if !d.stopped {
			v.check(c)
			v.warnAboutReferences(workstation)
			v.warnAboutCommands(workstation)
			v.warnAboutPlaceholders(workstation)
		}
	}

	// Where a typo such as a curly quote caused the problems, report the typo instead.
	d.attributeToTypos(typos(name, d.content))
	warnings := d.report(d.warnings, "warnings")
	if len(d.problems) > 0 {
		return nil, warnings, InvalidError{d.report(d.problems, "errors")}
	}
	c.Hosts = v.hosts
	c.setDefaults()
	return c, warnings, nil
}

// parseYAML parses the file into a YAML tree. On failure, it records a problem and returns nil.
func (d *document) parseYAML(content []byte) *yaml.Node {
	if text, _ := Text(content); hclStart().MatchString(text) { // Terraform's own syntax
		d.reject("", "YAML or JSON; for Terraform, use "+terraformOutput, "the file has the form NAME = VALUE")
		return nil
	}

	decoder := yaml.NewDecoder(bytes.NewReader(content))
	first, err := nextDocument(decoder)
	if err != nil {
		d.rejectSyntax(err)
		return nil
	}
	if first == nil {
		if !d.included { // checkComplete rejects an empty included file, with better advice
			d.reject("", "apiVersion, kind, name and hosts", "the file is empty")
		}
		return nil
	}

	root := first.Content[0]
	if d.rejectWrongOutput(root) || d.rejectForeignFormat(root) {
		return nil
	}

	second, err := nextDocument(decoder)
	if err != nil {
		d.rejectSyntax(err)
		return nil
	}
	if second != nil {
		d.positions[""] = position{max(1, second.Line), max(1, second.Column)}
		d.reject("", "one document", "the file contains several YAML documents, separated by ---")
		return nil
	}
	return root
}

// nextDocument returns the next YAML document, or nil if there is none or it is empty, as after a final ---.
func nextDocument(decoder *yaml.Decoder) (*yaml.Node, error) {
	var n yaml.Node
	if err := decoder.Decode(&n); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if len(n.Content) == 0 || n.Content[0].Tag == "!!null" {
		return nil, nil
	}
	return &n, nil
}

// rejectSyntax records an error of the YAML parser.
func (d *document) rejectSyntax(err error) {
	line, wrong := kubeyaml.SplitError(err)
	if line > 0 {
		d.positions[""] = position{line, 1}
	}
	d.notYAML = true
	d.reject("", syntaxHint(wrong), "invalid YAML: %s", wrong)
}
