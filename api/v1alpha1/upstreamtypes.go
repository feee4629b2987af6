package v1alpha1

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
)

// upstreamJSON describes Kubernetes configuration types, by name. A struct is an object with its fields, a map is an
// object with the single field "*", a list holds its element type, and a scalar is its type name. TestUpstreamTypes
// generates the file. Importing the upstream types instead would link metrics and tracing clients into a program that
// starts on every host.
//
//go:embed upstreamtypes.json
var upstreamJSON []byte

var upstreamTypes = sync.OnceValue(func() map[string]any {
	var types map[string]any
	if err := json.Unmarshal(upstreamJSON, &types); err != nil {
		panic(err) // the data is embedded at build time
	}
	return types
})

// upstreamKinds maps each free-form field to the name of its upstream type.
var upstreamKinds = map[string]string{
	"kubelet.config": "KubeletConfiguration", "kubeProxy.config": "KubeProxyConfiguration",
}

// fieldType returns the upstream type of a struct's field or a map's value, or nil if it is unknown.
func fieldType(of any, name string) any {
	fields, _ := of.(map[string]any)
	if each, isMap := fields["*"]; isMap {
		return each
	}
	return fields[name]
}

// itemType returns the upstream type of a list's items, or nil if the type is not a list.
func itemType(of any) any {
	if list, ok := of.([]any); ok {
		return list[0]
	}
	return nil
}

// checkUpstream validates a configuration against its upstream type. A value of the wrong type is an error, because the
// component would not start. A field that no supported Kubernetes version has is refused, because Kubernetes would
// ignore it. All supported versions are considered, because the file need not specify one.
func (v *validation) checkUpstream(field string, config map[string]any) {
	c := typeCheck{validation: v, reported: maps.Clone(v.rejected)}
	c.check(field, config, upstreamTypes()[upstreamKinds[field]])
}

// typeCheck validates values against upstream types. It skips fields that already have a problem.
type typeCheck struct {
	*validation
	reported map[string]bool
}

// check validates a value recursively against upstreamType, which describes its Kubernetes type: a map for a struct or
// map, a list that holds the type of its items, or the name of a scalar type.
func (c typeCheck) check(field string, value, upstreamType any) {
	if c.reported[field] {
		return
	}

	switch upstreamType := upstreamType.(type) {
	case map[string]any:
		fields, ok := value.(map[string]any)
		if !ok {
			c.reject(field, "a map", "it is %s", kindOfValue(value))
			return
		}
		c.checkFields(field, fields, upstreamType)
	case []any:
		list, ok := value.([]any)
		if !ok {
			c.reject(field, "a list", "it is %s", kindOfValue(value))
			return
		}
		for i, item := range list {
			c.check(fmt.Sprintf("%s[%d]", field, i), item, upstreamType[0])
		}
	case string:
		want := scalarTypes[upstreamType]
		if text, ok := value.(string); ok && !want.fits(value) {
			c.reject(field, want.words, "%q is invalid", text)
		} else if !want.fits(value) {
			c.reject(field, want.words, "it is %s", kindOfValue(value))
		}
	}
}

// checkFields validates the fields of an object against fieldTypes, and refuses unknown fields. The type of a map
// has the single key "*", which applies to all values.
func (c typeCheck) checkFields(field string, fields, fieldTypes map[string]any) {
	valueType, isMap := fieldTypes["*"]
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		at := join(field, name)
		declaredType, known := fieldTypes[name]
		switch {
		case isMap:
			c.check(at, fields[name], valueType)
		case known:
			c.check(at, fields[name], declaredType)
		case !c.reported[at] && !c.newerKubernetes: // a plan checks the fields of a newer version against its bundle
			p := c.problem(at, suggestField(name, fieldTypes),
				"unknown field in all supported Kubernetes versions, so it would be ignored")
			p.ignored = true
			c.refusals = append(c.refusals, p)
		}
	}
}

// suggestField returns the field whose name differs only in case or by one typo, or else a list of all fields if there
// are few, or else "".
func suggestField(name string, fields map[string]any) string {
	names := slices.Sorted(maps.Keys(fields))
	if i := slices.IndexFunc(names, func(n string) bool { return strings.EqualFold(n, name) }); i >= 0 {
		return names[i]
	}
	misspells := func(known string) bool { return differsByOneTypo(fold(name), fold(known)) }
	if i := slices.IndexFunc(names, misspells); i >= 0 {
		return names[i]
	}
	if len(names) > 12 {
		return ""
	}
	return "one of " + strings.Join(names, ", ")
}

// scalarType describes a type that is neither an object nor a list.
type scalarType struct {
	words string
	fits  func(value any) bool
}

// scalarTypes holds the scalar types used in upstreamtypes.json, by name.
var scalarTypes = map[string]scalarType{
	"string":   {"a string", isText},
	"bool":     {"true or false, without quotes", func(value any) bool { _, ok := value.(bool); return ok }},
	"int32":    {"an integer up to 2147483647, without quotes", wholeNumber(math.MinInt32, math.MaxInt32)},
	"uint32":   {"an integer, without quotes", wholeNumber(0, math.MaxUint32)},
	"int64":    {"an integer, without quotes", wholeNumber(math.MinInt64, math.MaxInt64)},
	"number":   {"a number, without quotes", isNumber},
	"duration": {"a duration such as 10s or 5m", isDuration},
	"duration or nanoseconds": {"a duration such as 10s or 5m", func(value any) bool {
		return isDuration(value) || wholeNumber(math.MinInt64, math.MaxInt64)(value)
	}},
	"time": {"a timestamp such as 2026-01-31T12:00:00Z", stringParsedBy(func(s string) error {
		_, err := time.Parse(time.RFC3339, s)
		return err
	})},
	"quantity": {"a quantity such as 500Mi", func(value any) bool {
		return isNumber(value) || stringParsedBy(func(s string) error {
			_, err := resource.ParseQuantity(s)
			return err
		})(value)
	}},
}

var isDuration = stringParsedBy(func(s string) error { _, err := time.ParseDuration(s); return err })

func isText(value any) bool { _, ok := value.(string); return ok }

func isNumber(value any) bool {
	switch value.(type) {
	case int64, float64:
		return true
	}
	return false
}

// wholeNumber returns a check for integers from low to high. It also accepts a float such as 10.0, which is encoded as
// 10.
func wholeNumber(low, high int64) func(any) bool {
	return func(value any) bool {
		switch n := value.(type) {
		case int64:
			return n >= low && n <= high
		case float64:
			return n == math.Trunc(n) && n >= float64(low) && n <= float64(high)
		}
		return false
	}
}

func stringParsedBy(parses func(string) error) func(any) bool {
	return func(value any) bool {
		s, ok := value.(string)
		return ok && parses(s) == nil
	}
}

// kindOfValue describes the type of a value from decodeAny, for error messages.
func kindOfValue(value any) string {
	switch value.(type) {
	case map[string]any:
		return "a map"
	case []any:
		return "a list"
	case string:
		return "a string"
	case bool:
		return "a boolean"
	}
	return "a number"
}
