package ui

import "testing"

func TestFolded(t *testing.T) {
	for text, want := range map[string]string{
		"":                         "",
		"one two three":            "one two\nthree",
		"one\ntwo":                 "one two",
		"one\n\ntwo":               "one\n\ntwo",
		"seventeen-letters":        "seventeen-letters",
		"one\n  a list stays\ntwo": "one\n  a list stays\ntwo",
		"Größe über\nalles":        "Größe\nüber\nalles",
	} {
		if got := Reflow(text, 9); got != want {
			t.Errorf("%q becomes %q; want %q", text, got, want)
		}
	}
}
