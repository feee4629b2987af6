package v1alpha1

import (
	"strings"

	"go.yaml.in/yaml/v3"
)

// rejectForeignFormat reports whether the file is in another installer's format. If so, it records a single problem
// instead of one for each unknown field.
func (d *document) rejectForeignFormat(root *yaml.Node) bool {
	var foreignKey *yaml.Node
	foreignFormat := ""
	for i := 0; root.Kind == yaml.MappingNode && i+1 < len(root.Content); i += 2 {
		k := root.Content[i]
		format := ""
		switch {
		case k.Value == "hosts":
			return false // a cluster file, whatever other keys it has
		case k.Value == "metadata" || k.Value == "spec":
			format = "k0sctl.yaml, with metadata and spec"
		case k.Value == "nodes":
			format = "RKE's cluster.yml"
		case k.Value == "all":
			format = "an Ansible inventory"
		case k.Value == "apiVersion" && strings.HasPrefix(root.Content[i+1].Value, "kubeadm.k8s.io/"):
			format = "a kubeadm configuration"
		case k.Value == "apiVersion" && strings.HasPrefix(root.Content[i+1].Value, "kubekey.kubesphere.io/"):
			format = "a KubeKey configuration"
		}

		if foreignKey == nil && format != "" {
			foreignKey = k
			foreignFormat = format
		}
	}

	if foreignKey != nil {
		d.positions[foreignKey.Value] = position{foreignKey.Line, foreignKey.Column}
		d.reject(foreignKey.Value, `name and hosts at the top level; convert the file with "kubewright import"`,
			"the file looks like %s", foreignFormat)
	}
	return foreignKey != nil
}

const terraformOutput = `"terraform output -json NAME"`

// hclStart matches the beginning of what Terraform prints without -json.
var hclStart = lazyRegexp(`^([\s{\[]|to[a-z]+\()*"?[\w-]+"? += `)

// rejectWrongOutput reports whether a program wrote the file in a shape that is not a map of fields, and records that.
func (d *document) rejectWrongOutput(root *yaml.Node) bool {
	switch {
	case root.Kind == yaml.SequenceNode:
		d.reject("", `a map; put a list of hosts under the key "hosts"`, "the file is a list")
	case root.Tag == "!!str" && strings.IndexAny(root.Value, "{[\"") == 0:
		d.reject("", `a map; for a result of jsonencode or yamlencode, use "terraform output -raw NAME"`,
			"the file is one quoted string")
	case len(root.Content) > 1 && hasKey(root.Content[1], "sensitive") && hasKey(root.Content[1], "value"):
		d.reject("", "one output, from "+terraformOutput, "the file has all of Terraform's outputs, with their types")
	default:
		return false
	}
	return true
}

func hasKey(n *yaml.Node, key string) bool {
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return true
		}
	}
	return false
}
