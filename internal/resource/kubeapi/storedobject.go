package kubeapi

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// encryptedPrefix begins every value that an API server encrypted.
const encryptedPrefix = "k8s:enc:"

// unknownGroup stands for the group of a built-in resource that is not served: its keys do not name it.
const unknownGroup = "?"

// storedObject is what a key of etcd stands for.
type storedObject struct {
	key string
	// of is the resource by which it is encrypted. Only built-in resources that are served have a version.
	of              schema.GroupVersionResource
	namespace, name string
	// internal says that no API serves it, and that API servers write it again by themselves.
	internal bool
}

func (o storedObject) String() string {
	if o.internal || o.of.Group == unknownGroup {
		return o.key
	}
	return o.of.GroupResource().String() + " " + path.Join(o.namespace, o.name)
}

// storedAt reads a key below a prefix ("/registry/"). The irregular names are SpecialDefaultResourcePrefixes in
// pkg/kubeapiserver of Kubernetes.
func storedAt(prefix, key string, builtIn map[string]schema.GroupVersionResource) storedObject {
	o := storedObject{key: key}
	first, rest, _ := strings.Cut(strings.TrimPrefix(key, prefix), "/")
	second, afterSecond, _ := strings.Cut(rest, "/")
	group := unknownGroup
	switch {
	case first == "masterleases" || first == "peerserverleases" || first == "ranges":
		o.internal = true
		return o
	case first == "minions":
		first = "nodes"
	case first == "controllers":
		first = "replicationcontrollers"
	case first == "ingress":
		first = "ingresses"
	case first == "services" && second == "specs":
		rest = afterSecond
	case first == "services" && second == "endpoints":
		first, rest = second, afterSecond
	case strings.Contains(first, "."): // custom resources, their definitions, APIServices
		group, first, rest = first, second, afterSecond
	}
	o.of = schema.GroupVersionResource{Group: group, Resource: first}
	if served, ok := builtIn[first]; ok && (group == unknownGroup || group == served.Group) {
		o.of = served
	}
	o.name = rest
	if namespace, name, ok := strings.Cut(rest, "/"); ok {
		o.namespace, o.name = namespace, name
	}
	return o
}

// stale says whether a value is not stored as it would be now: with a marker if it is of these resources, else plain.
func (o storedObject) stale(value []byte, marker string, resources []string) bool {
	encrypted := bytes.HasPrefix(value, []byte(encryptedPrefix))
	current := marker != "" && bytes.HasPrefix(value, []byte(marker))
	switch {
	case o.internal:
		// These stay plain even with "*.*": only what an API serves is encrypted (CreateRESTOptionsGetter in
		// k8s.io/apiserver/pkg/server/options). Should that change, they still must not need another key.
		return encrypted && !current
	case marker != "" && slices.ContainsFunc(resources, o.matches):
		return !current
	}
	return encrypted
}

// matches takes a resource as an EncryptionConfiguration names it.
func (o storedObject) matches(pattern string) bool {
	name, group, _ := strings.Cut(pattern, ".")
	if name == "*" {
		return group == "*" || group == o.of.Group
	}
	return name == o.of.Resource && (group == o.of.Group || o.of.Group == unknownGroup)
}
