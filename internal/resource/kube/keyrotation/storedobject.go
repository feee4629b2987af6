package keyrotation

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// encryptedPrefix is the prefix of every value that an API server encrypted.
const encryptedPrefix = "k8s:enc:"

// unknownGroup is the placeholder group of a built-in resource that is not served. The keys of built-in resources do
// not contain the group.
const unknownGroup = "?"

// storedObject is the API object that an etcd key stores.
type storedObject struct {
	key string
	// resourceType determines the encryption. Only served built-in resources have a version.
	resourceType    schema.GroupVersionResource
	namespace, name string
	// internal is set for keys that no API serves and that API servers rewrite by themselves.
	internal bool
}

func (o storedObject) String() string {
	if o.internal || o.resourceType.Group == unknownGroup {
		return o.key
	}
	return o.resourceType.GroupResource().String() + " " + path.Join(o.namespace, o.name)
}

// storedAt returns the object that is stored at an etcd key. Below the prefix ("/registry/"), keys have the form
// [GROUP/]RESOURCE/[NAMESPACE/]NAME. The keys of built-in resources omit the group, so builtIn maps the name of each
// served built-in resource to its group and version.
func storedAt(prefix, key string, builtIn map[string]schema.GroupVersionResource) storedObject {
	object := storedObject{key: key}
	first, rest, _ := strings.Cut(strings.TrimPrefix(key, prefix), "/")
	second, afterSecond, _ := strings.Cut(rest, "/")
	group := unknownGroup
	// Normalize the key, so that first is the resource and rest is [NAMESPACE/]NAME. The irregular names come from
	// SpecialDefaultResourcePrefixes in Kubernetes' pkg/kubeapiserver.
	switch {
	case first == "masterleases" || first == "peerserverleases" || first == "ranges":
		// API servers keep their own records under these names, and no API serves them.
		object.internal = true
		return object
	case first == "minions":
		first = "nodes"
	case first == "controllers":
		first = "replicationcontrollers"
	case first == "ingress":
		first = "ingresses"
	case first == "services" && second == "specs":
		rest = afterSecond
	case first == "services" && second == "endpoints":
		first = second
		rest = afterSecond
	case strings.Contains(first, "."): // custom resources, their definitions, APIServices
		group = first
		first = second
		rest = afterSecond
	}

	object.resourceType = schema.GroupVersionResource{Group: group, Resource: first}
	if served, ok := builtIn[first]; ok && (group == unknownGroup || group == served.Group) {
		object.resourceType = served
	}
	object.name = rest
	if namespace, name, ok := strings.Cut(rest, "/"); ok {
		object.namespace = namespace
		object.name = name
	}
	return object
}

// stale reports whether a value is stored differently than it would be now: with the marker if it belongs to one of the
// resources, and unencrypted otherwise.
func (o storedObject) stale(value []byte, marker string, resources []string) bool {
	encrypted := bytes.HasPrefix(value, []byte(encryptedPrefix))
	current := marker != "" && bytes.HasPrefix(value, []byte(marker))
	switch {
	case o.internal:
		// Internal keys stay unencrypted even with "*.*", because only served resources are encrypted
		// (CreateRESTOptionsGetter in k8s.io/apiserver/pkg/server/options). If that changes, they still must not depend
		// on another key.
		return encrypted && !current
	case marker != "" && slices.ContainsFunc(resources, o.matches):
		return !current
	}
	return encrypted
}

// matches reports whether the object matches a resource pattern of an EncryptionConfiguration.
func (o storedObject) matches(pattern string) bool {
	name, group, _ := strings.Cut(pattern, ".")
	if name == "*" {
		return group == "*" || group == o.resourceType.Group
	}
	return name == o.resourceType.Resource && (group == o.resourceType.Group || o.resourceType.Group == unknownGroup)
}
