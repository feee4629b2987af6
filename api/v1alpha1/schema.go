package v1alpha1

import _ "embed"

//go:embed schema.json
var schemaJSON []byte

// Schema returns the JSON Schema for cluster files. Package schema generates it from the types in this package.
func Schema() []byte { return schemaJSON }
