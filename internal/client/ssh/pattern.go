package ssh

import "strings"

// matches reports whether text matches an ssh_config(5) pattern, in which only * and ? are special.
func matches(pattern, text string) bool {
	p := 0
	t := 0
	star := -1
	resume := 0
	for t < len(text) {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			star = p
			resume = t
			p++
		case p < len(pattern) && (pattern[p] == '?' || pattern[p] == text[t]):
			p++
			t++
		case star >= 0:
			resume++
			p = star + 1
			t = resume
		default:
			return false
		}
	}
	return strings.TrimLeft(pattern[p:], "*") == ""
}

// matchesAny reports whether text matches at least one of the patterns and none of those negated with !.
func matchesAny(patterns []string, text string) bool {
	found := false
	for _, p := range patterns {
		if p, negated := strings.CutPrefix(p, "!"); matches(p, text) {
			if negated {
				return false
			}
			found = true
		}
	}
	return found
}

// matchesFolded is like matchesAny, but takes comma-separated patterns and ignores case.
func matchesFolded(patterns, text string) bool {
	return matchesAny(strings.Split(strings.ToLower(patterns), ","), strings.ToLower(text))
}
