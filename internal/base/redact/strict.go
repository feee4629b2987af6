package redact

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Removed is the placeholder of Strict.
const Removed = "[removed]"

// Strict is like Text, for text that goes to strangers. It also removes what only may be a secret, such as any value
// after the word "token", and returns the number of removals.
func (f *Filter) Strict(text string) (string, int) {
	inKeys, _ := privateKeyLines(text, outsideKey)
	spans := append(inKeys, matches(text, supportBundlePatterns())...)
	spans = slices.DeleteFunc(spans, func(s span) bool {
		found := text[s.from:s.to]
		return strings.HasPrefix(found, Removed) || harmless().MatchString(found)
	})

	f.mu.RLock()
	defer f.mu.RUnlock()
	// The given secrets are removed, however harmless they look.
	given := append(occurrences(text, slices.Concat(f.distinctive, f.ordinary)), afterNames(text, f.named)...)
	text, count := replace(text, append(spans, fitToJSON(text, given)...), Removed)
	return Printable(text), count
}

// harmless returns a pattern for values that follow a secret-looking name but are not secret, such as file names and
// booleans.
var harmless = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(
		`^(?:/(?:etc|var|run|root|usr)/[\w./-]*|true|false|null|none|absent|present|[\w.-]+\.(?:go:\d+|conf|key|crt|pem|yaml|json|service))$`)
})
