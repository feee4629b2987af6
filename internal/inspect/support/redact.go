package support

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/resource"
)

// removed is the placeholder for redacted text.
var removed = []byte("[removed]")

// secretName matches the end of a name whose value is secret: DB_PASSWORD, --token, secretKey, AWS_SECRET_ACCESS_KEY.
const secretName = `(?:password|passwd|passphrase|secret|token|auth|key-data|` +
	`(?:api|access|private|signing|encryption|certificate)[_-]?key)(?:[_.-]?(?:key|value|data|hash|base64))*`

// secrets returns patterns that match keys, tokens and passwords. If a pattern has a capture group, only the group is
// redacted. Quotes may be escaped with backslashes, as in JSON nested in JSON. The patterns are compiled lazily,
// because agents never use them.
var secrets = sync.OnceValue(func() []*regexp.Regexp {
	return []*regexp.Regexp{
		// Match a PEM private key, even if it is truncated.
		regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)`),
		// Match a bootstrap token (see "Authenticating with Bootstrap Tokens" in the Kubernetes documentation).
		regexp.MustCompile(`\b[a-z0-9]{6}\.[a-z0-9]{16}\b`),
		// Match an age secret key, which decrypts backups.
		regexp.MustCompile(`AGE-SECRET-KEY-(?:PQ-)?1[0-9A-Z]+`),
		// Match the arguments of a passwordCommand in the cluster file.
		regexp.MustCompile(`passwordCommand\\*["']?\s*:\s*(\[(?:"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|[^\]])*\])`),
		// Match a service account token (a JWT, RFC 7519).
		regexp.MustCompile(`\beyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]+`),
		regexp.MustCompile(`(?i)\b(?:bearer|basic) ([A-Za-z0-9+/._~=-]{8,})`),
		regexp.MustCompile(`://[^/\s:@"']+:([^/\s@"']+)@`), // Match a password in a URL.
		regexp.MustCompile(`(?i)` + secretName + `\\*["']?\s*[:=]\s*\\*"([^"\\]+)`),
		regexp.MustCompile(`(?i)` + secretName + `["']?\s*[:=]\s*'([^']+)`),
		regexp.MustCompile(`(?i)` + secretName + `\\*["']?\s*[:=]\s*([^\s"'\\,;{}\[\]]{6,})`),
		regexp.MustCompile(`(?i)--?[a-z-]*(?:password|token|secret|(?:secret|access|certificate)-key)\s+([^\s"'-][^\s"']{5,})`),
		// Match the values of container environment variables whose names suggest a secret.
		regexp.MustCompile(
			`(?i)name\\*["']?\s*:\s*\\*["']?[\w.-]*(?:password|passwd|secret|token|key)[\w.-]*\\*["']?,?\s*\\*["']?value\\*["']?\s*:\s*\\*["']?([^\s"'\\,}]+)`),
	}
})

// span is a range of bytes in a text.
type span struct{ from, to int }

// redact removes the given passwords and everything that looks like a secret from a text, and returns the number of
// redactions. It searches only the original text, so that one redaction cannot prevent another match.
func redact(text []byte, passwords ...string) ([]byte, int) {
	spans := append(patternSpans(text), passwordSpans(text, passwords)...)
	slices.SortFunc(spans, func(a, b span) int { return a.from - b.from })
	var out []byte
	redactions := 0
	end := 0 // the text before this offset has been copied or redacted
	for _, s := range spans {
		if s.from >= end { // overlapping spans share one placeholder
			out = append(append(out, text[end:s.from]...), removed...)
			redactions++
		}
		end = max(end, s.to)
	}
	return append(out, text[end:]...), redactions
}

// patternSpans returns the byte ranges of a text that look like secrets.
func patternSpans(text []byte) []span {
	var spans []span
	for _, pattern := range secrets() {
		for _, at := range pattern.FindAllSubmatchIndex(text, -1) {
			s := span{from: at[len(at)-2], to: at[len(at)-1]} // the capture group, or else the whole match
			if found := text[s.from:s.to]; !bytes.HasPrefix(found, removed) && !harmless().Match(found) {
				spans = append(spans, s)
			}
		}
	}
	return spans
}

// shortestPassword is the minimum length at which a known password is redacted wherever it occurs. Shorter strings
// would match in every text.
const shortestPassword = 4

// passwordSpans returns the byte ranges of a text that contain one of the passwords, plain or encoded.
func passwordSpans(text []byte, passwords []string) []span {
	var spans []span
	for _, password := range passwords {
		if len(password) < shortestPassword {
			continue
		}

		for _, form := range encodings(password) {
			for offset := 0; ; {
				i := bytes.Index(text[offset:], []byte(form))
				if i < 0 {
					break
				}
				spans = append(spans, span{from: offset + i, to: offset + i + len(form)})
				offset += i + len(form)
			}
		}
	}
	return spans
}

// encodings returns the forms that a password takes in logs, JSON, URLs and Secrets.
func encodings(password string) []string {
	inJSON, _ := json.Marshal(password) // Encoding a string as JSON cannot fail.
	quoted := strconv.Quote(password)
	forms := []string{password, string(inJSON[1 : len(inJSON)-1]), quoted[1 : len(quoted)-1], url.QueryEscape(password),
		url.User(password).String(), base64.RawStdEncoding.EncodeToString([]byte(password))}
	slices.Sort(forms)
	return slices.Compact(forms)
}

// maskConfiguration removes possible secrets from a configuration file, including values that span several lines, and
// returns the number of pieces removed. It is too strict for logs, where it would cut every line that mentions a token.
func maskConfiguration(content []byte) ([]byte, int) {
	text, _ := v1alpha1.Text(content) // no pattern would match UTF-16
	masked := resource.Mask(text)
	return []byte(strings.ReplaceAll(masked, resource.Hidden, string(removed))), strings.Count(masked, resource.Hidden)
}

// harmless returns a pattern for values that follow a secret-looking name but are not secret, such as file names and
// booleans.
var harmless = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(
		`^(?:/(?:etc|var|run|root|usr)/[\w./-]*|true|false|null|none|absent|present|[\w.-]+\.(?:go:\d+|conf|key|crt|pem|yaml|json|service))$`)
})
