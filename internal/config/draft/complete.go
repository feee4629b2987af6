package draft

import (
	"bytes"
	"encoding/json"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// Complete returns a parsed cluster as YAML, with defaults filled in and host ranges expanded.
func Complete(c *v1alpha1.Cluster) (string, error) {
	shown := *c
	if c.Network.Plugin != v1alpha1.Flannel { // flannel defaults are always set, but invalid with another plugin
		shown.Network.Flannel = v1alpha1.FlannelOptions{}
	}
	content, err := json.Marshal(shown)
	if err != nil {
		return "", err
	}

	// username is a required field, so it is marshalled even for empty credentials.
	content = bytes.ReplaceAll(content, []byte(`"credentials":{"username":""}`), []byte(`"credentials":{}`))
	var root yaml.Node // a Node preserves the field order
	if err := yaml.Unmarshal(content, &root); err != nil {
		return "", err
	}

	tidy(&root, true)
	keepEmptyOverrides(root.Content[0])
	var b strings.Builder
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	if err := e.Encode(&root); err != nil {
		return "", err
	}
	err = e.Close()
	return b.String(), err
}

// tidy converts JSON style to YAML block style and, if prune is true, removes empty sections. It keeps them below
// "config", "values" and "patches", because Kubernetes and Helm distinguish an empty section from a missing one.
func tidy(n *yaml.Node, prune bool) {
	// Below "config", "values" and "patches", prune is false. There a string such as "no" keeps its quotes, because
	// YAML 1.1 would read it as a boolean.
	if _, looksLikeBoolean := kubeyaml.OldBoolean(n.Value); prune || !looksLikeBoolean {
		n.Style = 0 // block style, without unnecessary quotes
	}
	if n.Kind != yaml.MappingNode {
		for _, item := range n.Content {
			tidy(item, prune)
		}
		return
	}

	var kept []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		value := n.Content[i+1]
		tidy(key, prune)
		tidy(value, prune && key.Value != "config" && key.Value != "values" && key.Value != "patches")
		isEmptySection := value.Kind == yaml.MappingNode && len(value.Content) == 0
		if !prune || !isEmptySection {
			kept = append(kept, key, value)
		}
	}

	n.Content = kept
}

// keepEmptyOverrides restores the values, such as false and [], with which pools turn a top-level setting off. JSON
// omits them, so the printed pool would inherit the setting.
func keepEmptyOverrides(cluster *yaml.Node) {
	for _, pool := range child(cluster, "pools").Content {
		for _, section := range []string{"kubelet", "runtime", "hostPreparation", "rollout"} {
			overrideMissing(pool, section, child(cluster, section))
		}
	}
}

// overrideMissing completes a pool's setting, which is the given key of parent. For each value that the top-level
// setting has and the pool's lacks, it adds an explicit empty value, so that the pool does not inherit it.
func overrideMissing(parent *yaml.Node, key string, topLevel *yaml.Node) {
	if topLevel.IsZero() || key == "config" { // a pool can add to the top-level config, but cannot unset its fields
		return
	}

	poolValue := child(parent, key)
	if poolValue.IsZero() {
		emptyValue := map[string]string{"!!bool": "false", "!!int": "0"}[topLevel.Tag] // "" for all other types
		*poolValue = yaml.Node{Kind: topLevel.Kind, Tag: topLevel.Tag, Value: emptyValue}
		parent.Content = append(parent.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, poolValue)
	}
	// A pool's proxy, or a setting with another source, replaces the top-level one as a whole and inherits nothing.
	source := child(poolValue, "source").Value
	replacesWhole := key == "proxy" || (source != "" && source != child(topLevel, "source").Value)
	if topLevel.Kind != yaml.MappingNode || replacesWhole {
		return
	}
	for i := 0; i < len(topLevel.Content); i += 2 {
		overrideMissing(poolValue, topLevel.Content[i].Value, topLevel.Content[i+1])
	}
}

// child returns the value of a key in a mapping, or a zero node.
func child(n *yaml.Node, key string) *yaml.Node {
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return &yaml.Node{}
}
