package v1alpha1

import (
	"strings"

	"go.yaml.in/yaml/v3"
)

// foreign says whether a file is laid out for another installer, and notes that. Each of its fields would be unknown.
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
			of = "kubeadm's configuration"
		}
		if key == nil && of != "" {
			key, like = k, of
		}
	}
	if key != nil {
		d.positions[key.Value] = position{key.Line, key.Column}
		d.say(key.Value, `name and hosts at the top level; "kubewright import" converts files of other installers`,
			"the file is laid out like %s", like)
	}
	return key != nil
}

// calledHere is the field that people mean by a name that they know from Kubernetes or other installers.
func calledHere(name string) string {
	switch strings.ToLower(name) {
	case "podcidr", "podcidrs", "podsubnet", "clustercidr":
		return "podRanges"
	case "servicecidr", "servicecidrs", "servicesubnet":
		return "serviceRanges"
	case "nodecidrmasksize":
		return "nodeMask"
	case "cavalidity", "cacertificatevalidityperiod":
		return "authorityValidity"
	case "certsans":
		return "extraSANs"
	case "keypath":
		return "key"
	}
	return ""
}
