package history

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestBundleRevisionsFollowARollout(t *testing.T) {
	stored, err := Parse([]byte(`{"cluster":"c","serial":7,"versions":{"runc":"v1.5.3"}}`))
	if err != nil {
		t.Fatal(err)
	}
	first := Installation{Software: Software{Revision: 1}}
	second := Installation{Software: Software{Revision: 2}}
	var none Installation
	patched := stored.Installing(second).Installed(second, true)

	for _, c := range []struct {
		name string
		log  Log
		want BundleRevisions
	}{
		{"no history", Log{}, BundleRevisions{}},
		{"a new cluster", Log{}.Installing(second), BundleRevisions{2, 2}},
		{"a history from before revisions", stored, BundleRevisions{1, 1}},
		{"a patch has started", stored.Installing(second), BundleRevisions{1, 2}},
		{"a patch has left a host out", stored.Installing(second).Installed(second, false), BundleRevisions{1, 2}},
		{"a patch is complete", patched, BundleRevisions{2, 2}},
		{"a run without a bundle", patched.Installing(none).Installed(none, true), BundleRevisions{2, 2}},
		{"a downgrade has started", patched.Installing(first), BundleRevisions{1, 2}},
		{"a downgrade is complete", patched.Installing(first).Installed(first, true), BundleRevisions{1, 1}},
	} {
		if got := c.log.BundleRevisions(); got != c.want {
			t.Errorf("%s: BundleRevisions() = %+v, want %+v", c.name, got, c.want)
		}
	}

	const storedForm = `"bundleRevisions":{"oldest":1,"newest":2},` +
		`"settled":{"bundleRevision":1,"versions":{"runc":"v1.5.3"}}`
	if got, err := json.Marshal(stored.Installing(second)); err != nil || !strings.Contains(string(got), storedForm) {
		t.Errorf("the log is stored as %s, %v; want it to contain %s", got, err, storedForm)
	}
}
