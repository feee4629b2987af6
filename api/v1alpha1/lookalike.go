package v1alpha1

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// lookalike finds the first character that passes for one of ASCII and is another: wikis, word processors and East
// Asian keyboards put them in. The offset is -1 if there is none.
func lookalike(s string) (offset int, name, want string) {
	for at, r := range s {
		if kind, meant := passesFor(r); kind != "" {
			return at, fmt.Sprintf("%s (%#U)", kind, r), meant
		}
	}
	return -1, "", ""
}

// passesFor says what a character is and what was meant by it; nothing if it is what it seems.
func passesFor(r rune) (kind, meant string) {
	switch {
	case r <= unicode.MaxASCII:
	case r == '\u00a0' || r == '\u202f':
		return "a no-break space", "a plain space"
	case r == '\u3000':
		return "a full-width space", "a plain space"
	case unicode.Is(unicode.Zs, r):
		return "a typographic space", "a plain space"
	case unicode.Is(unicode.Cf, r):
		return "an invisible character", "the line without it"
	case r >= '！' && r <= '～': // in the order of ASCII
		return "a full-width character", strconv.QuoteRune(r - '！' + '!')
	case strings.ContainsRune("、。【】", r):
		return "a full-width character", map[rune]string{'、': "','", '。': "'.'", '【': "'['", '】': "']'"}[r]
	case strings.ContainsRune("“”„‘’‚", r):
		return "a curly quote", "a straight one"
	case unicode.Is(unicode.Pd, r) || r == '−':
		return "a typographic dash", "'-'"
	}
	return "", ""
}
