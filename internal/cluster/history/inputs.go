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

// LastHealthy returns the last revision in which a file left the cluster healthy, or the zero Revision. The result of
// a run counts only if no revision has inputs, because a run with --limit succeeds too.
func (l Log) LastHealthy(file []byte) (succeeded Revision) {
	name := FileName(file)
	for _, r := range slices.Backward(l.Revisions) {
		switch {
		case r.File != name:
		case r.Inputs != nil:
			return r
		case succeeded.Number == 0 && r.worked():
			succeeded = r
		}
	}
	return succeeded
}

// Previous returns the number of the last revision that worked with another file than the latest, or 0.
func (l Log) Previous() int {
	for _, r := range slices.Backward(l.Revisions) {
		if r.File != l.Latest().File && r.worked() {
			return r.Number
		}
	}
	return 0
}

func (r Revision) worked() bool {
	return r.Inputs != nil || r.Result == Succeeded || r.Result == Imported
}
