package resource

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/aymanbagabas/go-udiff"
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

func TestDiffLinesHidesSecrets(t *testing.T) {
	const key = "-----BEGIN PRIVATE KEY-----\none\ntwo\nthree\n%s\nfive\nsix\nseven\n-----END PRIVATE KEY-----\n"
	for _, c := range []struct {
		name, old, updated string
		want               []string
	}{
		{"new file", "", "user: a\npassword: b\n", []string{"+user: a", "+password: " + Hidden}},
		{"changed secret", "token: a\n", "token: b\n",
			[]string{"@@ line 1 @@", "-token: " + Hidden, "+token: " + Hidden}},
		{"secret next to a change", "//nas /mnt cifs password=b\n/dev/b none swap\n", "//nas /mnt cifs password=b\n",
			[]string{"@@ line 1 @@", " //nas /mnt cifs password=" + Hidden, "-/dev/b none swap"}},
		{"line that was secret", "password:\n  b\n", "user:\n  b\n",
			[]string{"@@ line 1 @@", "-password:", "+user:", "   " + Hidden}},
		{"middle of a key", fmt.Sprintf(key, "old"), fmt.Sprintf(key, "new"), []string{"@@ line 3 @@", " " + Hidden,
			" " + Hidden, "-" + Hidden, "+" + Hidden, " " + Hidden, " " + Hidden}},
	} {
		if got := DiffLines(c.old, c.updated); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q; want %q", c.name, got, c.want)
		}
	}
}

// DiffLines looks up each line by its number. The library's own diff shows whether it finds the right ones.
func TestDiffLinesShowsTheLinesThatDiffer(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func() string {
		var b strings.Builder
		for range 1 + random.IntN(30) {
			b.WriteString([]string{"a\n", "a\n", "a\n", "a\n", "b\n", "c\r\n", "\n", "d"}[random.IntN(8)])
		}
		return b.String()
	}
	isHeading := func(line string) bool { return line == "" || !strings.ContainsAny(line[:1], " +-") }

	for range 2000 {
		old, updated := text(), text()
		if old == updated {
			continue
		}
		unified, err := udiff.ToUnified("old", "new", old, udiff.Lines(old, updated), contextLines)
		if err != nil {
			t.Fatal(err)
		}

		const fileNames = 2
		want := slices.DeleteFunc(strings.Split(unified, "\n")[fileNames:], isHeading)
		if got := slices.DeleteFunc(DiffLines(old, updated), isHeading); !slices.Equal(got, want) {
			t.Fatalf("DiffLines(%q, %q) = %q; want %q", old, updated, got, want)
		}
	}
}
