package rollback

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component/upgrade"
)

func TestOnlyUndoingAnotherFileLiftsHolds(t *testing.T) {
	// Each letter is the file of a revision. The second revision is the last healthy one.
	for files, want := range map[string]bool{"ab": false, "abb": false, "abc": true, "abcb": true} {
		r := Target{File: []byte("b"), Revision: 2, Healthy: true, Inputs: &history.Inputs{}}
		for i, file := range []byte(files) {
			r.Log.Revisions = append(r.Log.Revisions,
				history.Revision{Number: i + 1, File: history.FileName([]byte{file})})
		}
		if got := r.LiftsHolds(); got != want {
			t.Errorf("with revisions of the files %q, LiftsHolds() = %t; want %t", files, got, want)
		}
	}
}

func TestAnotherVersionSupersedesTheSameFile(t *testing.T) {
	for version, want := range map[string]bool{"v1.37.1": false, "v1.37.3": true} {
		r := Target{Inputs: &history.Inputs{Kubernetes: "v1.37.1"},
			Servers: []upgrade.Server{{Version: "v1.37.1"}, {Version: version}}}
		if got := r.Superseded(); got != want {
			t.Errorf("with an API server at %s: got %t", version, got)
		}
	}
}
