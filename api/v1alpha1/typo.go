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
	// legal is true if YAML can accept the typo as part of a key or value.
	legal bool
}

var (
	codeFence = lazyRegexp("^ *(```|~~~)")
	tabIndent = lazyRegexp(`^[ -]*\t`)
	bareRange = lazyRegexp(`[\w.:-]+\[[0-9]+[-:][0-9]+\][\w.:-]*`)
)

// typos returns the typos in a file, at most one per line.
func typos(file string, content []byte) []typo {
	text, _ := Text(content)
	lines := strings.Split(strings.ReplaceAll(strings.TrimPrefix(text, "\ufeff"), "\r\n", "\n"), "\n")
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

// typoIn returns the most significant typo in a line, or the zero value if there is none.
func typoIn(line, syntax string, depth int) typo {
	behind := func(before, wrong, want string) typo {
		return typo{Problem: Problem{Column: utf8.RuneCountInString(before) + 1, Wrong: wrong, Want: want}}
	}
	if !utf8.ValidString(line) || strings.Contains(line, "\x00") {
		at := strings.IndexFunc(line, func(r rune) bool { return r == utf8.RuneError || r == 0 })
		return behind(line[:at], "the line is not valid UTF-8 (it may be GBK or Windows-1252)", "a file saved as UTF-8")
	}

	if at := strings.IndexFunc(line, isControl); at >= 0 {
		r, _ := utf8.DecodeRuneInString(line[at:])
		return behind(line[:at], fmt.Sprintf("the line has a control character (%U)", r), "the line without it")
	}
	if codeFence().MatchString(syntax) {
		return behind("", "the line is a Markdown code fence", "the file without it")
	}
	if indent := tabIndent().FindString(syntax); indent != "" && depth == 0 { // JSON may have tabs
		return behind(indent[:len(indent)-1], "the line is indented with a tab", "spaces")
	}

	if at, name, want := lookalike(syntax); at >= 0 {
		t := behind(syntax[:at], "the line has "+name, want)
		t.legal = true
		return t
	}
	if !strings.Contains(syntax, "[") {
		return typo{}
	}

	for _, at := range bareRange().FindAllStringIndex(syntax, 100) { // each match rescans the line
		if before := syntax[:at[0]]; depth+bracketBalance(before) > 0 {
			return behind(before, "a range within { } or [ ] needs quotes", strconv.Quote(syntax[at[0]:at[1]]))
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

// blame replaces problems with the typos that caused them. In a file that is valid YAML, typos that cause no problem
// become warnings, because they may be an intended part of a value.
func (d *document) blame(found []typo) {
	if !d.notYAML {
		found = slices.DeleteFunc(found, func(t typo) bool { return !t.legal })
	}
	hurt := map[int]bool{}
	for _, p := range d.problems {
		hurt[p.Line] = true
	}

	if slices.ContainsFunc(found, func(t typo) bool { return d.notYAML || hurt[t.Line] }) {
		// A character that YAML allows cannot explain a syntax error on a distant line, or a wrong value in another
		// section, so keep such errors.
		affected := affectedSections(d.problems, found)
		others := slices.DeleteFunc(d.problems, func(p Problem) bool {
			if !d.notYAML {
				return affected[section(p.Field)] || !d.isSet(p.Field)
			}
			return slices.ContainsFunc(found, func(t typo) bool {
				return !t.legal || (p.Line >= t.Line-1 && p.Line <= t.Line+1)
			})
		})

		d.problems = append(summarized(found), others...)
		d.warnings = nil
		return
	}

	for _, p := range summarized(found) {
		p.Want += ", or quotes around the value if it is intended"
		d.warnings = append(d.warnings, p)
	}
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

// summarized reports each kind of typo once, at its first line, because an editor often makes the same mistake on every
// line.
func summarized(found []typo) []Problem {
	const most = 5
	var list []Problem
	lines := map[string][]string{}
	for _, t := range found {
		if lines[t.Wrong] == nil {
			list = append(list, t.Problem)
		}
		lines[t.Wrong] = append(lines[t.Wrong], strconv.Itoa(t.Line))
	}

	for i, p := range list {
		switch more := lines[p.Wrong][1:]; {
		case len(more) > most:
			list[i].Wrong += fmt.Sprintf(" (also lines %s and %d more)", strings.Join(more[:most], ", "),
				len(more)-most)
		case len(more) > 1:
			list[i].Wrong += " (also lines " + strings.Join(more, ", ") + ")"
		case len(more) == 1:
			list[i].Wrong += " (also line " + more[0] + ")"
		}
	}
	return list
}
