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
	certain, _ := f.find(text, outsideKey)
	spans := append(certain, matches(text, suspects())...)
	spans = slices.DeleteFunc(spans, func(s span) bool {
		found := text[s.from:s.to]
		return strings.HasPrefix(found, Removed) || harmless().MatchString(found)
	})

	f.mu.RLock()
	defer f.mu.RUnlock()
	given := occurrences(text, slices.Concat(f.distinctive, f.ordinary)) // these are secret, however harmless they look
	text, count := replace(text, append(spans, given...), Removed)
	return Printable(text), count
}

// secretName matches the end of a name whose value is secret: DB_PASSWORD, --token, secretKey, AWS_SECRET_ACCESS_KEY.
const secretName = `(?:password|passwd|passphrase|secret|token|auth|key-data|` +
	`(?:api|access|private|signing|encryption|certificate)[_-]?key)(?:[_.-]?(?:key|value|data|hash|base64))*`

// suspects returns patterns that match what may be a key, token or password. If a pattern has a capture group, only the
// group is removed. Quotes may be escaped with backslashes, as in JSON nested in JSON.
var suspects = sync.OnceValue(func() []*regexp.Regexp {
	return []*regexp.Regexp{
		// Match a PEM private key, even if it is truncated.
		regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)`),
		// Match a bootstrap token (see "Authenticating with Bootstrap Tokens" in the Kubernetes documentation).
		regexp.MustCompile(`\b[a-z0-9]{6}\.[a-z0-9]{16}\b`),
		// Match the arguments of a passwordCommand in the cluster file.
		regexp.MustCompile(`passwordCommand\\*["']?\s*:\s*(\[(?:"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|[^\]])*\])`),
		regexp.MustCompile(`(?i)\b(?:bearer|basic) ([A-Za-z0-9+/._~=-]{8,})`),
		regexp.MustCompile(`(?i)` + secretName + `\\*["']?\s*[:=]\s*\\*"([^"\\]+)`),
		regexp.MustCompile(`(?i)` + secretName + `["']?\s*[:=]\s*'([^']+)`),
		regexp.MustCompile(`(?i)` + secretName + `\\*["']?\s*[:=]\s*([^\s"'\\,;{}\[\]]{6,})`),
		regexp.MustCompile(`(?i)--?[a-z-]*(?:password|token|secret|(?:secret|access|certificate)-key)\s+([^\s"'-][^\s"']{5,})`),
		// Match the values of container environment variables whose names suggest a secret.
		regexp.MustCompile(
			`(?i)name\\*["']?\s*:\s*\\*["']?[\w.-]*(?:password|passwd|secret|token|key)[\w.-]*\\*["']?,?\s*\\*["']?value\\*["']?\s*:\s*\\*["']?([^\s"'\\,}]+)`),
	}
})

// harmless returns a pattern for values that follow a secret-looking name but are not secret, such as file names and
// booleans.
var harmless = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(
		`^(?:/(?:etc|var|run|root|usr)/[\w./-]*|true|false|null|none|absent|present|[\w.-]+\.(?:go:\d+|conf|key|crt|pem|yaml|json|service))$`)
})
