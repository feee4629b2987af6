package v1alpha1

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A typo is a mistake made while typing, pasting or saving a file. A YAML parser either reports a consequence of it,
// often on another line, or accepts it as part of a value.
type typo struct {
	Problem
	// validYAML is true if YAML can accept the typo as part of a key or value.
	validYAML bool
	// oftenIntended is true if many correct values look like the typo. It is then reported only with a syntax error.
	oftenIntended bool
}

var (
	codeFence = lazyRegexp("^ *(```|~~~)")
	tabIndent = lazyRegexp(`^[ -]*\t`)
	bareRange = lazyRegexp(`[\w.:-]+\[[0-9]+[-:][0-9]+\][\w.:-]*`)
)

// typos returns the typos in a file, at most one per line.
func typos(file string, content []byte) []typo {
	lines := strings.Split(strings.ReplaceAll(Text(content), "\r\n", "\n"), "\n")
	var found []typo
	depth := 0 // nesting depth of braces and brackets
	for i, syntax := range syntaxOf(lines) {
		if t := typoIn(lines[i], syntax, depth); t.Wrong != "" {
			t.File = file
			t.Line = i + 1
			found = append(found, t)
		}
		depth = max(0, depth+bracketBalance(syntax))
	}
	return found
}

// typoIn returns the most significant typo in a line, or the zero value if there is none. syntax is the line without
// its comments and quoted text, and depth is the number of braces and brackets that are open at its start.
func typoIn(line, syntax string, depth int) typo {
	// typoAfter returns a typo at a column of the line. before is the text to the left of that column.
	typoAfter := func(before, wrong, want string) typo {
		return typo{Problem: Problem{Column: utf8.RuneCountInString(before) + 1, Wrong: wrong, Want: want}}
	}
	if !utf8.ValidString(line) || strings.Contains(line, "\x00") {
		at := strings.IndexFunc(line, func(r rune) bool { return r == utf8.RuneError || r == 0 })
		return typoAfter(line[:at], "the line is not valid UTF-8 (it may be GBK or Windows-1252)",
			"a file saved as UTF-8")
	}

	if at := strings.IndexFunc(line, isControl); at >= 0 {
		r, _ := utf8.DecodeRuneInString(line[at:])
		return typoAfter(line[:at], fmt.Sprintf("the line has a control character (%U)", r), "the line without it")
	}
	if codeFence().MatchString(syntax) {
		return typoAfter("", "the line is a Markdown code fence", "the file without it")
	}
	if indent := tabIndent().FindString(syntax); indent != "" && depth == 0 { // JSON may have tabs
		return typoAfter(indent[:len(indent)-1], "the line is indented with a tab", "spaces")
	}

	if at, name, want := lookalike(syntax); at >= 0 {
		t := typoAfter(syntax[:at], "the line has "+name, want)
		t.validYAML = true
		return t
	}
	if depth == 0 && strings.TrimSpace(syntax) != "" {
		if t := missingSpaceIn(line); t.Wrong != "" {
			return t
		}
	}

	// The last kind of typo is an unquoted range, such as worker[1-3], inside braces or brackets.
	if !strings.Contains(syntax, "[") {
		return typo{}
	}

	const maxMatches = 100 // limits the work, because bracketBalance rescans the line for each match
	for _, at := range bareRange().FindAllStringIndex(syntax, maxMatches) {
		if before := syntax[:at[0]]; depth+bracketBalance(before) > 0 {
			return typoAfter(before, "a range within { } or [ ] needs quotes", strconv.Quote(syntax[at[0]:at[1]]))
		}
	}
	return typo{}
}

// isControl reports whether YAML forbids a character, even in comments.
func isControl(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\r\u0085", r) }

// bracketBalance returns the number of opening braces and brackets in s minus the number of closing ones.
func bracketBalance(s string) int {
	return strings.Count(s, "{") + strings.Count(s, "[") - strings.Count(s, "}") - strings.Count(s, "]")
}

// attributeToTypos replaces problems with the typos that caused them. If the typos cause no problem, they become
// warnings, because they may be an intended part of a value.
func (d *document) attributeToTypos(fileTypos []typo) {
	if !d.notYAML { // the file parsed, so any typo that YAML forbids was a false alarm
		fileTypos = slices.DeleteFunc(fileTypos, func(t typo) bool { return !t.validYAML || t.oftenIntended })
	}
	lineHasProblem := map[int]bool{}
	for _, p := range d.problems {
		lineHasProblem[p.Line] = true
	}

	causedProblem := func(t typo) bool { return d.notYAML || lineHasProblem[t.Line] }
	if slices.ContainsFunc(fileTypos, causedProblem) {
		unexplained := slices.DeleteFunc(d.problems, d.explainedByTypos(fileTypos))
		d.problems = append(summarizeTypos(fileTypos), unexplained...)
		d.refusals = nil
		d.warnings = nil
		return
	}

	for _, p := range summarizeTypos(fileTypos) {
		p.Want += ", or quotes around the value if it is intended"
		d.refusals = append(d.refusals, p)
	}
}

// explainedByTypos returns a function that reports whether a problem is probably a consequence of the typos.
func (d *document) explainedByTypos(fileTypos []typo) func(Problem) bool {
	if d.notYAML {
		// A typo that YAML forbids explains any syntax error. Other typos explain only an error at most one line away.
		return func(p Problem) bool {
			return slices.ContainsFunc(fileTypos, func(t typo) bool {
				return !t.validYAML || (p.Line >= t.Line-1 && p.Line <= t.Line+1)
			})
		}
	}

	// A typo explains the problems in its own section, but no wrong value elsewhere. It also explains a missing field,
	// because it may have changed the field's key.
	affected := affectedSections(d.problems, fileTypos)
	return func(p Problem) bool { return affected[section(p.Field)] || !d.isSet(p.Field) }
}

// affectedSections returns the top-level fields that have a problem in a line with a typo.
func affectedSections(problems []Problem, found []typo) map[string]bool {
	lines := map[int]bool{}
	for _, t := range found {
		lines[t.Line] = true
	}
	sections := map[string]bool{}
	for _, p := range problems {
		if lines[p.Line] {
			sections[section(p.Field)] = true
		}
	}
	return sections
}

// section returns the top-level field of a path.
func section(field string) string {
	if i := strings.IndexAny(field, ".["); i >= 0 {
		return field[:i]
	}
	return field
}

// summarizeTypos returns one problem for each kind of typo, at its first line, because an editor often makes the same
// mistake on every line.
func summarizeTypos(fileTypos []typo) []Problem {
	const maxListedLines = 5
	var list []Problem
	linesByKind := map[string][]string{}
	for _, t := range fileTypos {
		if linesByKind[t.Wrong] == nil {
			list = append(list, t.Problem)
		}
		linesByKind[t.Wrong] = append(linesByKind[t.Wrong], strconv.Itoa(t.Line))
	}

	for i, p := range list {
		switch otherLines := linesByKind[p.Wrong][1:]; {
		case len(otherLines) > maxListedLines:
			list[i].Wrong += fmt.Sprintf(" (also lines %s and %d more)",
				strings.Join(otherLines[:maxListedLines], ", "), len(otherLines)-maxListedLines)
		case len(otherLines) > 1:
			list[i].Wrong += " (also lines " + strings.Join(otherLines, ", ") + ")"
		case len(otherLines) == 1:
			list[i].Wrong += " (also line " + otherLines[0] + ")"
		}
	}
	return list
}
