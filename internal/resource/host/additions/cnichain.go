package additions

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
)

// chain is a CNI configuration list.
type chain struct {
	fields map[string]any
	// own holds the plugins that Kubewright configures, and added the others. Both are in the order of the file.
	own, added []map[string]any
}

// isOwnPlugin reports whether Kubewright chains a plugin to the main one, which is the first of a list.
func isOwnPlugin(main, plugin string) bool {
	return plugin == main || plugin == "portmap" || (main == "calico" && plugin == "bandwidth")
}

func typeOf(plugin map[string]any) string {
	name, _ := plugin["type"].(string)
	return name
}

func parseChain(content []byte) (chain, error) {
	if !json.Valid(content) { // a Decoder would ignore text after the first value
		return chain{}, errors.New("the CNI configuration is not JSON")
	}
	var c chain
	decoder := json.NewDecoder(bytes.NewReader(content))
	decoder.UseNumber() // keeps large numbers in other programs' settings exact
	if err := decoder.Decode(&c.fields); err != nil {
		return chain{}, err
	}

	plugins, _ := c.fields["plugins"].([]any)
	if len(plugins) == 0 {
		return chain{}, errors.New("the CNI configuration has no plugins")
	}
	for _, entry := range plugins {
		plugin, _ := entry.(map[string]any)
		switch {
		case typeOf(plugin) == "":
			return chain{}, errors.New("a plugin in the CNI configuration has no type")
		case len(c.own) == 0 || isOwnPlugin(typeOf(c.own[0]), typeOf(plugin)):
			c.own = append(c.own, plugin)
		default:
			c.added = append(c.added, plugin)
		}
	}
	return c, nil
}

// render returns the configuration with the given plugins.
func (c chain) render(plugins []map[string]any) ([]byte, error) {
	c.fields["plugins"] = plugins
	text, err := json.MarshalIndent(c.fields, "", "  ")
	return append(text, '\n'), err
}

func chainSettings(content []byte) ([]byte, error) {
	c, err := parseChain(content)
	if err != nil {
		return nil, err
	}
	return c.render(c.own)
}

// mergeChain appends the added plugins of existing that desired lacks. It returns nil if there are none.
func mergeChain(desired, existing []byte) ([]byte, error) {
	want, err := parseChain(desired)
	if err != nil {
		return nil, err
	}
	have, err := parseChain(existing)
	if err != nil {
		return nil, err
	}

	plugins := slices.Concat(want.own, want.added)
	kept := slices.DeleteFunc(have.added, func(added map[string]any) bool {
		return slices.ContainsFunc(plugins, func(p map[string]any) bool { return typeOf(p) == typeOf(added) })
	})
	if len(kept) == 0 {
		return nil, nil
	}
	return want.render(append(plugins, kept...))
}
