package kubeyaml

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

// jsonDocuments parses a series of JSON objects, and reports whether the whole text is such a series. JSON needs its
// own parser, because the YAML library refuses several objects in a row, as jq prints them, and escaped surrogate
// pairs.
func jsonDocuments(text string) ([]*yaml.Node, bool) {
	if !strings.HasPrefix(strings.TrimSpace(text), "{") {
		return nil, false
	}

	p := jsonParser{decoder: json.NewDecoder(strings.NewReader(text)), text: text, line: 1}
	p.decoder.UseNumber()
	var documents []*yaml.Node
	for p.decoder.More() {
		n, err := p.node(0)
		if err != nil {
			return nil, false
		}
		documents = append(documents, n)
	}
	unparsed := text[p.decoder.InputOffset():]
	return documents, strings.TrimSpace(unparsed) == ""
}

// jsonParser converts JSON to YAML nodes with line numbers.
type jsonParser struct {
	decoder *json.Decoder
	text    string
	// line is the number of the line that contains offset.
	offset, line int
}

// node reads the next JSON value, with everything nested in it, and returns it as a YAML node. depth is the number of
// enclosing objects and arrays.
func (p *jsonParser) node(depth int) (*yaml.Node, error) {
	if depth > maxDepth {
		return nil, errors.New("nested too deeply")
	}
	token, err := p.decoder.Token()
	if err != nil {
		return nil, err
	}

	end := int(p.decoder.InputOffset())
	p.line += strings.Count(p.text[p.offset:end], "\n")
	p.offset = end
	n := &yaml.Node{Kind: yaml.ScalarNode, Line: p.line}
	switch token := token.(type) {
	case json.Delim:
		n.Kind = yaml.SequenceNode
		n.Tag = "!!seq"
		if token == '{' {
			n.Kind = yaml.MappingNode
			n.Tag = "!!map"
		}

		for p.decoder.More() {
			child, err := p.node(depth + 1)
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, child)
		}
		_, err = p.decoder.Token() // the closing bracket
	case string:
		n.Tag = "!!str"
		n.Style = yaml.DoubleQuotedStyle
		n.Value = token
	case nil:
		n.Tag = "!!null"
	default: // a number or a boolean
		n.Value = fmt.Sprint(token)
		n.Tag = n.ShortTag()
	}
	return n, err
}
