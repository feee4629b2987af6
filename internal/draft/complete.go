package draft

import (
	"bytes"
	"encoding/json"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// Complete is a parsed cluster as YAML: with its defaults, and with ranges of hosts written out.
func Complete(c *v1alpha1.Cluster) (string, error) {
	shown := *c
	if c.Network.Plugin != v1alpha1.Flannel { // its defaults are there all the same, and a file must not say them
		shown.Network.Flannel = v1alpha1.FlannelOptions{}
	}
	content, err := json.Marshal(shown)
	if err != nil {
		return "", err
	}
	// A username is required where there are credentials, so it is there even where there are none.
	content = bytes.ReplaceAll(content, []byte(`"credentials":{"username":""}`), []byte(`"credentials":{}`))
	var root yaml.Node // which keeps the order of fields
	if err := yaml.Unmarshal(content, &root); err != nil {
		return "", err
	}
	tidy(&root, true)
	var b strings.Builder
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	if err := e.Encode(&root); err != nil {
		return "", err
	}
	err = e.Close()
	return b.String(), err
}

// tidy turns JSON's style into YAML's, and prunes sections that say nothing. Within a config they stay: Kubernetes
// tells an empty one from none.
func tidy(n *yaml.Node, prune bool) {
	n.Style = 0
	if n.Kind != yaml.MappingNode {
		for _, item := range n.Content {
			tidy(item, prune)
		}
		return
	}
	var kept []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		tidy(key, prune)
		tidy(value, prune && key.Value != "config")
		if !prune || value.Kind != yaml.MappingNode || len(value.Content) > 0 {
			kept = append(kept, key, value)
		}
	}
	n.Content = kept
}
