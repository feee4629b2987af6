package v1alpha1

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

// hasText reports whether a node can be read as a string. The string is the text as written, so 0600 and 1.10 keep
// their digits. Scalars with other tags, such as Ansible's !vault, do not stand for their text.
func hasText(n *yaml.Node) bool {
	switch n.Tag {
	case "!!str", "!!int", "!!float", "!!bool", "!!timestamp":
		return n.Kind == yaml.ScalarNode
	}
	return false
}

// noteBoolean records a string field of a struct that is set to true or false. A taint's value is exempt, like the
// values of maps and lists.
func (d *document) noteBoolean(field string, n *yaml.Node) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if n.Tag == "!!bool" && !strings.HasSuffix(field, "].value") {
		d.booleans = append(d.booleans, field)
	}
}

// checkBooleans refuses the booleans in string fields that no other check has refused. "bastion: false" is an attempt
// to turn the bastion off, and must not connect to a host named "false".
func (v *validation) checkBooleans() {
	for _, field := range v.booleans {
		if !v.hasProblem(field) {
			v.reject(field, "a string, or no value for the default", "it is a boolean, but this field is not a switch")
		}
	}
}

// decimalModes maps usual permissions in decimal, as Kubernetes objects show them, to octal. It has only those that
// are also valid in octal.
var decimalModes = map[string]string{
	"256": "0400", "365": "0555", "416": "0640", "420": "0644", "432": "0660", "436": "0664", "504": "0770",
}

// refuseDecimalMode refuses permissions that were probably meant as a decimal number.
func (v *validation) refuseDecimalMode(field, mode string) {
	if octal, found := decimalModes[mode]; found {
		v.refuse(field, fmt.Sprintf("%s if the number is decimal, or else 0%s", octal, mode),
			fmt.Sprintf("%s is read as octal, and gives unusual permissions", mode))
	}
}
