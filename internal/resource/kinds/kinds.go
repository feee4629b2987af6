// Package kinds registers all kinds of resources, probes and reports by the names under which they are sent to agents
// and recorded on hosts. These names must never change.
package kinds

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

type identified interface{ ID() resource.ID }

// kind declares a type of resource, probe or report. Its name is the kind in the sample's ID.
type kind[T identified] struct {
	sample T
	// label holds the words that users see, in which NAME stands for the ID's name. Reports have none.
	label string
}

// kinds holds kinds by their names.
type kinds[T identified] map[string]kind[T]

func kindsOf[T identified](all []kind[T]) kinds[T] {
	byName := kinds[T]{}
	for _, k := range all {
		name := k.sample.ID().Kind
		if other, taken := byName[name]; taken {
			panic(fmt.Sprintf("%T and %T both have the kind %q", k.sample, other.sample, name))
		}
		byName[name] = k
	}
	return byName
}

func (byName kinds[T]) decode(e resource.Encoded) (decoded T, err error) {
	k, known := byName[e.Kind]
	if !known {
		return decoded, fmt.Errorf("unknown kind %q: this agent does not support it", e.Kind)
	}
	v := reflect.New(reflect.TypeOf(k.sample))
	if err := json.Unmarshal(e.Spec, v.Interface()); err != nil {
		return decoded, fmt.Errorf("decoding %s: %w", e.Kind, err)
	}
	return v.Elem().Interface().(T), nil
}

// Display names a resource or probe for users: "node m5" for "node-rejoined m5". It returns the string form of an ID
// whose kind is unknown, such as one that another release recorded.
func Display(id resource.ID) string {
	label := cmp.Or(resourceKinds[id.Kind].label, probeKinds[id.Kind].label)
	if label == "" {
		return id.String()
	}
	return strings.Replace(label, "NAME", id.Name, 1)
}

// DisplayKey is like Display, for the string form of an ID. The empty string stays empty.
func DisplayKey(id string) string { return strings.TrimSpace(Display(resource.ParseID(id))) }

// DescribeFailure prefixes a probe's message with the probe's subject, given the string form of its ID. Many messages
// start with the subject, because status shows them alone, so it is not repeated.
func DescribeFailure(id, message string) string {
	subject := DisplayKey(id)
	if strings.HasPrefix(message, subject+": ") || strings.HasPrefix(message, subject+" ") {
		return message
	}
	return subject + ": " + message
}
