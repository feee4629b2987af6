package v1alpha1

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A typo is a mistake of typing, pasting or saving. A YAML parser reports what follows from it, often at another line,
// or takes it for a part of a value.
type typo struct {
	Problem
	// legal says that YAML may take it for a part of a key or a value.
	legal bool
}

var (
	codeFence = form("^ *(```|~~~)")
	tabIndent = form(`^[ -]*\t`)
	bareRange = form(`[\w.:-]+\[[0-9]+[-:][0-9]+\][\w.:-]*`)
)

// typos are those of a file, one a line at most.
func typos(file string, content []byte) []typo {
	text, _ := Text(content)
	lines := strings.Split(strings.ReplaceAll(strings.TrimPrefix(text, "\ufeff"), "\r\n", "\n"), "\n")
	var found []typo
	depth := 0 // of braces and brackets
	for i, syntax := range syntaxOf(lines) {
		if t := typoIn(lines[i], syntax, depth); t.Wrong != "" {
			t.File, t.Line = file, i+1
			found = append(found, t)
		}
		depth = max(0, depth+opened(syntax))
	}
	return found
}

// typoIn is the one of a line that says the most, or the zero value.
func typoIn(line, syntax string, depth int) typo {
	behind := func(before, wrong, want string) typo {
		return typo{Problem: Problem{Column: utf8.RuneCountInString(before) + 1, Wrong: wrong, Want: want}}
	}
	if !utf8.ValidString(line) || strings.Contains(line, "\x00") {
		at := strings.IndexFunc(line, func(r rune) bool { return r == utf8.RuneError || r == 0 })
		return behind(line[:at], "the line is not UTF-8, but GBK, Windows-1252 or the like", "a file saved as UTF-8")
	}
	if at := strings.IndexFunc(line, isControl); at >= 0 {
		r, _ := utf8.DecodeRuneInString(line[at:])
		return behind(line[:at], fmt.Sprintf("the line has a control character (%U)", r), "the line without it")
	}
	if codeFence().MatchString(syntax) {
		return behind("", "the line is a code fence of Markdown", "the file without it")
	}
	if indent := tabIndent().FindString(syntax); indent != "" && depth == 0 { // JSON may have tabs
		return behind(indent[:len(indent)-1], "the line is indented with a tab", "spaces")
	}
	if at, name, want := lookalike(syntax); at >= 0 {
		t := behind(syntax[:at], "the line has "+name, want)
		t.legal = true
		return t
	}
	for _, at := range bareRange().FindAllStringIndex(syntax, -1) {
		if before := syntax[:at[0]]; depth+opened(before) > 0 {
			return behind(before, "a range within { } or [ ] needs quotes", strconv.Quote(syntax[at[0]:at[1]]))
		}
	}
	return typo{}
}

// isControl says whether YAML forbids a character, even in comments.
func isControl(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\r\u0085", r) }

// opened is how many more braces and brackets a text opens than it closes.
func opened(s string) int {
	return strings.Count(s, "{") + strings.Count(s, "[") - strings.Count(s, "}") - strings.Count(s, "]")
}

// blame puts typos in the place of the problems that follow from them. In a file that is YAML those that cause none are
// warnings: they are a part of a value then, which may be meant.
func (d *document) blame(found []typo) {
	if !d.notYAML {
		found = slices.DeleteFunc(found, func(t typo) bool { return !t.legal })
	}
	hurt := map[int]bool{}
	for _, p := range d.problems {
		hurt[p.Line] = true
	}
	if slices.ContainsFunc(found, func(t typo) bool { return d.notYAML || hurt[t.Line] }) {
		// A character that YAML allows is not why it cannot read a line far from it.
		others := slices.DeleteFunc(d.problems, func(p Problem) bool {
			return !d.notYAML || slices.ContainsFunc(found, func(t typo) bool {
				return !t.legal || p.Line >= t.Line-1 && p.Line <= t.Line+1
			})
		})
		d.problems, d.warnings = append(summarized(found), others...), nil
		return
	}
	for _, p := range summarized(found) {
		p.Want += ", or quotes around a value that is meant so"
		d.warnings = append(d.warnings, p)
	}
}

// summarized says each kind of typo once, at its first line: an editor makes the same one on every line.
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
