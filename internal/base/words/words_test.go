package words

import (
	"strings"
	"testing"
)

func TestWrapBreaksOnlyAtSpaces(t *testing.T) {
	for text, want := range map[string]string{
		"":                      "",
		"one  two\nthree":       "one two|three",
		"Größe für alle":        "Größe für|alle",
		"the kube-proxy is off": "the|kube-proxy|is off",
	} {
		if got := strings.Join(Wrap(text, 9), "|"); got != want {
			t.Errorf("Wrap(%q, 9) = %q; want %q", text, got, want)
		}
	}
}

func TestCount(t *testing.T) {
	for n, want := range []string{"0 hosts", "1 host", "2 hosts"} {
		if got := Count(n, "host"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestLongLists(t *testing.T) {
	for _, c := range []struct{ names, join, list, truncate string }{
		{"", "", "", ""},
		{"a b", "a, b", "a, b", "a|b"},
		{"a b c", "a, b and 1 more", "a, b, c", "a|b|and 1 more"},
		{"a b c d", "a, b and 2 more", "a, b, 2 more", "a|b|and 2 more"},
	} {
		names := strings.Fields(c.names)
		if got := Join(names, 2); got != c.join {
			t.Errorf("Join: got %q, want %q", got, c.join)
		}
		if got := List(names, 2); got != c.list {
			t.Errorf("List: got %q, want %q", got, c.list)
		}
		if got := strings.Join(Truncate(names, 2), "|"); got != c.truncate {
			t.Errorf("Truncate: got %q, want %q", got, c.truncate)
		}
		if got := strings.Join(names, " "); got != c.names {
			t.Errorf("the argument %q was changed to %q", c.names, got)
		}
	}
}
