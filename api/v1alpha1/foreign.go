package v1alpha1

import (
	"strings"

	"go.yaml.in/yaml/v3"
)

// foreign reports whether the file is in another installer's format. If so, it records a single problem instead of one
// for each unknown field.
func (d *document) foreign(root *yaml.Node) bool {
	var key *yaml.Node
	like := ""
	for i := 0; root.Kind == yaml.MappingNode && i+1 < len(root.Content); i += 2 {
		k, of := root.Content[i], ""
		switch {
		case k.Value == "hosts":
			return false
		case k.Value == "metadata" || k.Value == "spec":
			of = "k0sctl.yaml, with metadata and spec"
		case k.Value == "nodes":
			of = "RKE's cluster.yml"
		case k.Value == "all":
			of = "an Ansible inventory"
		case k.Value == "apiVersion" && strings.HasPrefix(root.Content[i+1].Value, "kubeadm.k8s.io/"):
			of = "a kubeadm configuration"
		case k.Value == "apiVersion" && strings.HasPrefix(root.Content[i+1].Value, "kubekey.kubesphere.io/"):
			of = "a KubeKey configuration"
		}
		if key == nil && of != "" {
			key, like = k, of
		}
	}
	if key != nil {
		d.positions[key.Value] = position{key.Line, key.Column}
		d.reject(key.Value, `name and hosts at the top level; convert the file with "kubewright import"`,
			"the file looks like %s", like)
	}
	return key != nil
}
