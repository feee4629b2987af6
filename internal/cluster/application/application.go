// Package application holds the user's own content from the cluster file: manifests and Helm charts. An entry that
// cannot be read carries its error, so that it never stops work on the cluster itself.
package application

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// Set holds all entries of the cluster file, in the file's order.
type Set struct {
	Manifests []Manifest
	Charts    []Chart
	// Collected is nil unless the bundle store has a collection for the cluster.
	Collected *Collected
}

// Manifest is an entry of manifests, with its objects.
type Manifest struct {
	v1alpha1.Manifest
	// Wait is the parsed Timeout.
	Wait time.Duration
	// Objects lists the objects in the order of their files and lines. Lists are flattened.
	Objects []Object
	// EmptyFiles names the files without objects, relative to the cluster file.
	EmptyFiles []string
	// Err reports why the entry could not be read, with the file and line. Objects is then empty, and nothing of the
	// entry may be changed or pruned.
	Err error
}

// Object is a Kubernetes object from a user's file.
type Object struct {
	// JSON is the whole object. It may hold secrets.
	JSON json.RawMessage
	// File is the path relative to the cluster file, and Line is the object's first line in it. An object that
	// Kustomize built has the kustomization file and no line.
	File string
	Line int
	// EncryptedSum is the SHA-256 of the file if it is encrypted. No value of the object may then be shown.
	EncryptedSum []byte
}

// Source returns the object's file and line: "shop/web.yaml:12".
func (o Object) Source() string {
	if o.Line == 0 {
		return o.File
	}
	return fmt.Sprintf("%s:%d", o.File, o.Line)
}

// Chart is an entry of charts, with its archive and values.
type Chart struct {
	v1alpha1.Chart
	// Wait is the parsed Timeout.
	Wait time.Duration
	// Archive is the chart as a gzipped tar file. For a chart from a repository or a registry, it is nil until the
	// chart has been fetched. Its bytes depend on the compressor, so compute digests with a Digester.
	Archive []byte
	// FromDirectory is true if this program packed Archive.
	FromDirectory bool
	// MergedValues is the JSON result of merging ValuesFiles and Values as Helm does. It may hold secrets.
	MergedValues json.RawMessage
	// encryptedSources holds the inline values and the hashes of the values files, if any file is encrypted.
	encryptedSources []byte
	// Err reports why the entry could not be read or fetched. The release may then be neither changed nor uninstalled.
	Err error
}
