package cli

import (
	"bytes"
	"runtime/debug"
	"strings"
	"testing"
)

func TestVersion(t *testing.T) {
	setting := func(key, value string) debug.BuildSetting { return debug.BuildSetting{Key: key, Value: value} }
	for _, c := range []struct {
		name          string
		info          *debug.BuildInfo
		number, built string
	}{
		{"a release", &debug.BuildInfo{Main: debug.Module{Version: "v1.2.3"},
			Settings: []debug.BuildSetting{setting("vcs.revision", "abc"), setting("vcs.modified", "false")}}, "v1.2.3",
			"abc"},
		{"uncommitted changes", &debug.BuildInfo{Main: debug.Module{Version: "(devel)"},
			Settings: []debug.BuildSetting{setting("vcs.revision", "abc"), setting("vcs.modified", "true")}}, "(devel)",
			"abc+dirty"},
		{"no version control information", &debug.BuildInfo{}, "unknown", "unknown"},
		{"no build information", nil, "unknown", "unknown"},
	} {
		v := versionFromBuildInfo(c.info, c.info != nil)
		v.Kubernetes = []string{"v1.37.3", "v1.36.8"}
		var text bytes.Buffer
		if err := v.Show(&text); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"kubewright  " + c.number + "\n", "commit      " + c.built + "\n",
			"Kubernetes v1.37.3, v1.36.8\n"} {
			if !strings.Contains(text.String(), want) {
				t.Errorf("%s: there is no %q in\n%s", c.name, want, text.String())
			}
		}
	}
}
