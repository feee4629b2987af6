package ssh

import "strings"

// matches reports whether text matches an ssh_config(5) pattern, in which only * and ? are special.
func matches(pattern, text string) bool {
	patternPos := 0
	textPos := 0
	star := -1  // position of the latest * in pattern, or -1
	resume := 0 // position in text after the part that this * has matched
	for textPos < len(text) {
		switch {
		case patternPos < len(pattern) && pattern[patternPos] == '*':
			star = patternPos
			resume = textPos
			patternPos++
		case patternPos < len(pattern) && (pattern[patternPos] == '?' || pattern[patternPos] == text[textPos]):
			patternPos++
			textPos++
		case star >= 0: // a mismatch: let the * match one more character, and retry
			resume++
			patternPos = star + 1
			textPos = resume
		default:
			return false
		}
	}
	return strings.TrimLeft(pattern[patternPos:], "*") == ""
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
