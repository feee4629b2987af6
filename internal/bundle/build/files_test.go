package build

import (
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
)

func TestFiles(t *testing.T) {
	upstream := fstest.MapFS{"root/sv/run": {Data: []byte("run")}, "root/conf": {Data: []byte("a b a")}}
	got := map[string]entry{}
	for _, f := range []File{
		{Path: "etc", Upstream: "root", Executable: true},
		{Path: "etc/conf", Upstream: "root/conf", Edits: []Edit{{"a", "c"}, {"c b", "d"}}},
		{Path: "status", Content: "{}", Owner: 999},
	} {
		if err := f.addTo(got, upstream); err != nil {
			t.Fatal(err)
		}
	}

	if !reflect.DeepEqual(got, map[string]entry{
		"etc/sv/run": {mode: 0o755, content: []byte("run")},
		"etc/conf":   {mode: 0o644, content: []byte("d c")},
		"status":     {mode: 0o644, content: []byte("{}"), owner: 999},
	}) {
		t.Errorf("files: %+v", got)
	}

	for says, f := range map[string]File{
		`root/conf does not contain "x"`: {Path: "a", Upstream: "root/conf", Edits: []Edit{{"x", "y"}}},
		"does not exist":                 {Path: "a", Upstream: "moved"},
		"relative to the root":           {Path: "../a"},
		"only one of":                    {Path: "a", Link: "b", Content: "c"},
		`"edits" requires "upstream"`:    {Path: "a", Edits: []Edit{{"x", "y"}}},
	} {
		err := f.check()
		if err == nil {
			err = f.addTo(got, upstream)
		}
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%+v: %v, expected %q", f, err, says)
		}
	}
}
