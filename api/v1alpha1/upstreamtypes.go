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

// upstreamJSON are types of Kubernetes' own by name: structs as objects of their fields, maps as objects with the field
// * only, lists as lists of one type, and all else by name. TestUpstreamTypes generates them from upstream's types:
// linked, those would bring clients for metrics and traces into a program that starts on every host.
//
//go:embed upstreamtypes.json
var upstreamJSON []byte

var upstreamTypes = sync.OnceValue(func() map[string]any {
	var types map[string]any
	if err := json.Unmarshal(upstreamJSON, &types); err != nil {
		panic(err) // it is part of the program
	}
	return types
})

// checkUpstream checks a configuration by its type. Kubernetes does not start by one with values of another type, and
// ignores fields that it does not know. Of those that no supported version knows it warns: which one the file is for is
// not always said in it.
func (v *validation) checkUpstream(field string, config map[string]any, kind string) {
	c := typeCheck{validation: v, said: map[string]bool{}}
	for _, p := range v.problems {
		c.said[p.Field] = true
	}
	c.check(field, config, upstreamTypes()[kind])
}

// typeCheck compares values with types. Of what something was said already it says nothing.
type typeCheck struct {
	*validation
	said map[string]bool
}

func (c typeCheck) check(field string, value, of any) {
	if c.said[field] {
		return
	}
	switch of := of.(type) {
	case map[string]any:
		fields, ok := value.(map[string]any)
		if !ok {
			c.say(field, "fields", "it is %s", kindOfValue(value))
			return
		}
		c.checkFields(field, fields, of)
	case []any:
		list, ok := value.([]any)
		if !ok {
			c.say(field, "a list", "it is %s", kindOfValue(value))
			return
		}
		for i, one := range list {
			c.check(fmt.Sprintf("%s[%d]", field, i), one, of[0])
		}
	case string:
		want := scalarTypes[of]
		if text, ok := value.(string); ok && !want.fits(value) {
			c.say(field, want.words, "%q is invalid", text)
		} else if !want.fits(value) {
			c.say(field, want.words, "it is %s", kindOfValue(value))
		}
	}
}

func (c typeCheck) checkFields(field string, fields, of map[string]any) {
	each, anyName := of["*"]
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		at := join(field, name)
		want, known := of[name]
		switch {
		case anyName:
			c.check(at, fields[name], each)
		case known:
			c.check(at, fields[name], want)
		case !c.said[at]:
			c.warn(at, likeIt(name, of), "no supported version of Kubernetes has such a field, and it is ignored")
		}
	}
}

// likeIt is the field that was meant, if it can be told, or all that there are, if they are few.
func likeIt(name string, fields map[string]any) string {
	names := slices.Sorted(maps.Keys(fields))
	if i := slices.IndexFunc(names, func(n string) bool { return strings.EqualFold(n, name) }); i >= 0 {
		return names[i]
	}
	if len(names) > 12 {
		return ""
	}
	return "one of " + strings.Join(names, ", ")
}

// scalarType is one that is neither fields nor a list.
type scalarType struct {
	words string
	fits  func(value any) bool
}

// scalarTypes are those that upstreamtypes.json names.
var scalarTypes = map[string]scalarType{
	"string":   {"text: put it in quotes", isText},
	"bool":     {"true or false, without quotes", func(value any) bool { _, ok := value.(bool); return ok }},
	"int32":    {"a whole number up to 2147483647, without quotes", wholeNumber(math.MinInt32, math.MaxInt32)},
	"uint32":   {"a whole number, without quotes", wholeNumber(0, math.MaxUint32)},
	"int64":    {"a whole number, without quotes", wholeNumber(math.MinInt64, math.MaxInt64)},
	"number":   {"a number, without quotes", isNumber},
	"duration": {"a time such as 10s or 5m", isDuration},
	"duration or nanoseconds": {"a time such as 10s or 5m", func(value any) bool {
		return isDuration(value) || wholeNumber(math.MinInt64, math.MaxInt64)(value)
	}},
	"time": {"a time such as 2026-01-31T12:00:00Z", textThat(func(s string) error {
		_, err := time.Parse(time.RFC3339,
			s)
		return err
	})},
	"quantity": {"an amount such as 500Mi", func(value any) bool {
		return isNumber(value) || textThat(func(s string) error {
			_,
				err := resource.ParseQuantity(s)
			return err
		})(value)
	}},
}

var isDuration = textThat(func(s string) error { _, err := time.ParseDuration(s); return err })

func isText(value any) bool { _, ok := value.(string); return ok }

func isNumber(value any) bool {
	switch value.(type) {
	case int64, float64:
		return true
	}
	return false
}

// wholeNumber takes those from low to high, and 10.0, which is written as 10.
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

func textThat(parses func(string) error) func(any) bool {
	return func(value any) bool {
		s, ok := value.(string)
		return ok && parses(s) == nil
	}
}

// kindOfValue says what decodeAny made, for error messages.
func kindOfValue(value any) string {
	switch value.(type) {
	case map[string]any:
		return "fields"
	case []any:
		return "a list"
	case string:
		return "text"
	case bool:
		return "true or false"
	}
	return "a number"
}
