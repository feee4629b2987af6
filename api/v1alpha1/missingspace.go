package v1alpha1

import "unicode/utf8"

// YAML reads a colon or a dash as syntax only if a space follows. Without the space, a file either does not parse, or
// has a string in the place of a map or a list.

const (
	wantSpaceAfterColon = "a space after the colon"
	wantSpaceAfterDash  = "a space after the dash"
)

var (
	// Each pattern matches the start of a line. Its first group ends where the space is missing.
	tightColon = lazyRegexp(`^( *(- +)?(\w[\w./-]*):)(?:[^\s/]|/[^/])`) // but not a URL
	tightDash  = lazyRegexp(`^( *-)[\w{\[]`)
)

// missingSpaceIn returns the typo of a line that lacks the space after its dash or after its key's colon, or the zero
// value. The line must be outside quotes, braces and brackets.
func missingSpaceIn(line string) typo {
	after := func(before, wrong, want string) typo {
		problem := Problem{Column: utf8.RuneCountInString(before) + 1, Wrong: wrong, Want: want}
		return typo{Problem: problem, validYAML: true, oftenIntended: true}
	}
	if m := tightDash().FindStringSubmatch(line); m != nil {
		return after(m[1], "the dash is not followed by a space", `a space, as in "- name: value"`)
	}

	m := tightColon().FindStringSubmatch(line)
	if m == nil {
		return typo{}
	}
	isListItem := m[2] != ""
	if isListItem && fieldPaths()[fold(m[3])] == nil {
		return typo{} // a string such as localhost:5000
	}
	return after(m[1], "the colon is not followed by a space", `a space, as in "name: value"`)
}

// tightFieldHint returns the expected form of a string such as user:admin, which starts with a field and its colon. It
// returns "" for other strings.
func tightFieldHint(text string) string {
	if m := tightColon().FindStringSubmatch(text); m != nil && fieldPaths()[fold(m[3])] != nil {
		return wantSpaceAfterColon
	}
	return ""
}

// tightEntryHint is like tightFieldHint, for a map whose keys are not fields, such as labels or extraArgs.
func tightEntryHint(text string) string {
	if tightColon().MatchString(text) {
		return wantSpaceAfterColon
	}
	return ""
}

// tightItemHint is like tightFieldHint, for a string such as -worker in the place of a list.
func tightItemHint(text string) string {
	if tightDash().MatchString(text) {
		return wantSpaceAfterDash
	}
	return ""
}
