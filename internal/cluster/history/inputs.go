package history

import "slices"

// Inputs identifies what a cluster file referred to when it left the cluster healthy.
type Inputs struct {
	// Kubernetes is the version that was applied, which the cluster file need not state.
	Kubernetes string `json:"kubernetes"`
	// Files holds the digests of the files that are not secret, by their paths in the cluster file.
	Files map[string]string `json:"files,omitempty"`
	// Applications is the digest of the manifests and charts.
	Applications string `json:"applications,omitempty"`
}

// WithInputs returns the log with the inputs of the latest revision, if that revision has the given file.
func (l Log) WithInputs(file []byte, inputs *Inputs) Log {
	if inputs != nil && l.Latest().File == FileName(file) {
		l.Revisions = slices.Clone(l.Revisions)
		l.Revisions[len(l.Revisions)-1].Inputs = inputs
	}
	return l
}

// LastHealthy returns the last revision in which a file left the cluster healthy, or the zero Revision.
func (l Log) LastHealthy(file []byte) Revision {
	name := FileName(file)
	return l.lastHealthyOf(func(r Revision) bool { return r.File == name })
}

// Previous returns the number of the last healthy revision with another file than the latest, or 0.
func (l Log) Previous() int {
	return l.lastHealthyOf(func(r Revision) bool { return r.File != l.Latest().File }).Number
}

// lastHealthyOf uses the result of a run only if no revision has inputs, because a run with --limit succeeds too.
func (l Log) lastHealthyOf(selected func(Revision) bool) (succeeded Revision) {
	for _, r := range slices.Backward(l.Revisions) {
		switch {
		case !selected(r):
		case r.Inputs != nil:
			return r
		case succeeded.Number == 0 && (r.Result == Succeeded || r.Result == Imported):
			succeeded = r
		}
	}
	return succeeded
}
