package resource

import (
	"slices"
	"testing"
)

func TestDiffLines(t *testing.T) {
	for _, c := range []struct {
		name, old, updated string
		want               []string
	}{
		{"equal", "a\n", "a\n", nil},
		{"new file", "", "a\nb\n", []string{"+a", "+b"}},
		{"changed line", "a\nb\nc\n", "a\nB\nc\n", []string{"@@ line 1 @@", " a", "-b", "+B", " c"}},
		{"removed line", "a\nb\nc\nd\ne\n", "a\nb\nc\ne\n", []string{"@@ line 2 @@", " b", " c", "-d", " e"}},
		// A diff of characters would report the lines next to these as changed, too.
		{"added line with the same start", "- --key\n- --port\n", "- --key\n- --v=2\n- --port\n",
			[]string{"@@ line 1 @@", " - --key", "+- --v=2", " - --port"}},
		{"added last item", "    - --key\n    image: a\n", "    - --key\n    - --v=2\n    image: a\n",
			[]string{"@@ line 1 @@", "     - --key", "+    - --v=2", "     image: a"}},
		{"removed last item", "    - --key\n    - --v=2\n    image: a\n", "    - --key\n    image: a\n",
			[]string{"@@ line 1 @@", "     - --key", "-    - --v=2", "     image: a"}},
	} {
		if got := DiffLines(c.old, c.updated); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q; want %q", c.name, got, c.want)
		}
	}
}
