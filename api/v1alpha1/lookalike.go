package v1alpha1

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// lookalike finds the first non-ASCII character in s that looks like an ASCII one. Such characters come from wikis,
// word processors and East Asian keyboards. The offset is -1 if there is none.
func lookalike(s string) (offset int, name, want string) {
	for at, r := range s {
		if kind, meant := describeLookalike(r); kind != "" {
			return at, fmt.Sprintf("%s (%#U)", kind, r), meant
		}
	}
	return -1, "", ""
}

// describeLookalike describes a lookalike character and its intended replacement. It returns empty strings for any
// other character.
func describeLookalike(r rune) (kind, meant string) {
	switch {
	case r <= unicode.MaxASCII: // not a lookalike, although the space and the hyphen are in the classes below
	case r == '\u00a0' || r == '\u202f':
		return "a no-break space", "a plain space"
	case r == '\u3000':
		return "a full-width space", "a plain space"
	case unicode.Is(unicode.Zs, r):
		return "a typographic space", "a plain space"
	case unicode.Is(unicode.Cf, r):
		return "an invisible character", "the line without it"
	case r >= '！' && r <= '～': // the full-width forms of ! to ~, in the same order as in ASCII
		return "a full-width character", strconv.QuoteRune(r - '！' + '!')
	case strings.ContainsRune("、。【】", r):
		return "a full-width character", map[rune]string{'、': "','", '。': "'.'", '【': "'['", '】': "']'"}[r]
	case strings.ContainsRune("“”„‘’‚", r):
		return "a curly quote", "a straight quote"
	case unicode.Is(unicode.Pd, r) || r == '−':
		return "a typographic dash", "'-'"
	}
	return "", ""
}
