package v1alpha1

import (
	"bytes"
	"errors"
	"io"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// Parse parses a cluster file. name is used in messages. If the file is invalid, the error is an InvalidError that
// lists all problems. The result has defaults filled in and host ranges expanded. A file with include must be packed
// first; see Pack.
//
// Parse accepts the values in Review.Refusals, so that it can read every file that a cluster may run with. Use
// Validate for a file that is yet to be applied.
func Parse(name string, content []byte) (*Cluster, error) {
	review, err := ReviewFile(nil, name, content)
	return review.Cluster, err
}

// Review is the result of ReviewFile.
type Review struct {
	// Cluster is nil if the file is invalid.
	Cluster *Cluster
	// Refusals lists the values that must not be applied: those that are known to be wrong, and risks that the file
	// does not accept.
	Refusals []Problem
	// Warnings lists the values that are only unusual, and the files, programs and environment variables that the
	// cluster file names and the workstation lacks.
	Warnings []Problem
}

// ReviewFile is like Parse, but also returns refusals and warnings. A nil workstation is not checked. If the file is
// invalid, the error also lists the refusals, and the result has only warnings.
func ReviewFile(w Workstation, name string, content []byte) (Review, error) {
	return new(validation).parse(w, name, content)
}

// Validate is like ReviewFile, but treats refusals as errors. It returns the cluster and the warnings.
func Validate(w Workstation, name string, content []byte) (*Cluster, []Problem, error) {
	review, err := ReviewFile(w, name, content)
	if len(review.Refusals) > 0 {
		return nil, review.Warnings, InvalidError{review.Refusals}
	}
	return review.Cluster, review.Warnings, err
}

// ParseWithWarnings is Validate without a workstation.
func ParseWithWarnings(name string, content []byte) (*Cluster, []Problem, error) {
	return Validate(nil, name, content)
}

// ParseObserved is like Parse, but accepts any number of etcd members, and hosts that lack an IP family. It lets an
// import examine a running cluster that has these faults. The result must not be applied.
func ParseObserved(name string, content []byte) (*Cluster, error) {
	review, err := (&validation{observed: true}).parse(nil, name, content)
	return review.Cluster, err
}

// parse implements ReviewFile.
func (v *validation) parse(workstation Workstation, name string, content []byte) (Review, error) {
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
			v.checkCommands(workstation)
		}
	}

	// Where a typo such as a curly quote caused the problems, report the typo instead.
	d.attributeToTypos(typos(name, d.content))
	warnings := d.report(d.warnings, "warnings")
	refusals := d.standingRefusals(c)
	if len(d.problems) > 0 {
		return Review{Warnings: warnings}, InvalidError{d.report(append(d.problems, refusals...), "errors")}
	}
	c.Hosts = v.hosts
	c.setDefaults()
	return Review{Cluster: c, Refusals: d.report(refusals, "errors"), Warnings: warnings}, nil
}

// parseYAML parses the file into a YAML tree. On failure, it records a problem and returns nil.
func (d *document) parseYAML(content []byte) *yaml.Node {
	if hclStart().MatchString(Text(content)) { // Terraform's own syntax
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
