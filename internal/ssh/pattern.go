package ssh

import "strings"

// matches says whether a text fits a pattern of ssh_config(5), in which only * and ? are special.
func matches(pattern, text string) bool {
	p, t, star, resume := 0, 0, -1, 0
	for t < len(text) {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			star, resume = p, t
			p++
		case p < len(pattern) && (pattern[p] == '?' || pattern[p] == text[t]):
			p, t = p+1, t+1
		case star >= 0:
			resume++
			p, t = star+1, resume
		default:
			return false
		}
	}
	return strings.TrimLeft(pattern[p:], "*") == ""
}

// matchesAny says whether a text fits one of the patterns, and none of those that are negated by !.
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

// matchesFolded is matchesAny for patterns that are separated by commas, whatever the case.
func matchesFolded(patterns, text string) bool {
	return matchesAny(strings.Split(strings.ToLower(patterns), ","), strings.ToLower(text))
}
