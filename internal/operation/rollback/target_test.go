package rollback

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/history"
)

func TestOnlyUndoingAnotherFileLiftsHolds(t *testing.T) {
	// Each letter is the file of a revision. The second revision is the last healthy one.
	for files, want := range map[string]bool{"ab": false, "abb": false, "abc": true, "abcb": true} {
		r := Target{File: []byte("b"), Revision: 2, Healthy: true}
		for i, file := range []byte(files) {
			r.Log.Revisions = append(r.Log.Revisions,
				history.Revision{Number: i + 1, File: history.FileName([]byte{file})})
		}
		if got := r.LiftsHolds(); got != want {
			t.Errorf("%s: got %t", files, got)
		}
	}
}
