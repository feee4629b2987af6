package cluster

import "github.com/kubewright/kubewright/api/v1alpha1"

// ReadIncludes returns the cluster file in dir together with the files that it includes; see v1alpha1.Pack.
func ReadIncludes(name string, content []byte, dir string) ([]byte, error) {
	return v1alpha1.Pack(name, content, func(path string) ([]byte, error) { return ReadInclude(dir, path) })
}

// ReadInclude reads one of the files that the cluster file in dir includes.
func ReadInclude(dir, path string) ([]byte, error) {
	return readPlain(Resolve(dir, path), v1alpha1.MaxFileSize)
}
