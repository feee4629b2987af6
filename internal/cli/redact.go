package cli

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

	"github.com/kubewright/kubewright/internal/resource"
)

// removed stands for what was taken out.
var removed = []byte("[removed]")

// word matches the end of a name whose value is secret: DB_PASSWORD, --token, secretKey, AWS_SECRET_ACCESS_KEY.
const word = `(?:password|passwd|passphrase|secret|token|auth|key-data|` +
	`(?:api|access|private|signing|encryption|certificate)[_-]?key)(?:[_.-]?(?:key|value|data|hash|base64))*`

// secrets are what keys, tokens and passwords look like. Where there is a group, only that is taken out. Quotes may
// have backslashes before them: JSON within JSON. They are compiled when they are first used, as agents never do.
var secrets = sync.OnceValue(func() []*regexp.Regexp {
	return []*regexp.Regexp{
		// or the beginning of one that was cut
		regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)`),
		// a bootstrap token (Kubernetes' documentation, "Authenticating with Bootstrap Tokens")
		regexp.MustCompile(`\b[a-z0-9]{6}\.[a-z0-9]{16}\b`),
		// a key that decrypts backups
		regexp.MustCompile(`AGE-SECRET-KEY-(?:PQ-)?1[0-9A-Z]+`),
		// the arguments of a command that prints a password
		regexp.MustCompile(`passwordCommand\\*["']?\s*:\s*(\[(?:"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|[^\]])*\])`),
		// a token of a service account (RFC 7519)
		regexp.MustCompile(`\beyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]+`),
		regexp.MustCompile(`(?i)\b(?:bearer|basic) ([A-Za-z0-9+/._~=-]{8,})`),
		regexp.MustCompile(`://[^/\s:@"']+:([^/\s@"']+)@`), // in an address
		regexp.MustCompile(`(?i)` + word + `\\*["']?\s*[:=]\s*\\*"([^"\\]+)`),
		regexp.MustCompile(`(?i)` + word + `["']?\s*[:=]\s*'([^']+)`),
		regexp.MustCompile(`(?i)` + word + `\\*["']?\s*[:=]\s*([^\s"'\\,;{}\[\]]{6,})`),
		regexp.MustCompile(`(?i)--?[a-z-]*(?:password|token|secret|(?:secret|access|certificate)-key)\s+([^\s"'-][^\s"']{5,})`),
		// environments of containers
		regexp.MustCompile(
			`(?i)name\\*["']?\s*:\s*\\*["']?[\w.-]*(?:password|passwd|secret|token|key)[\w.-]*\\*["']?,?\s*\\*["']?value\\*["']?\s*:\s*\\*["']?([^\s"'\\,}]+)`),
	}
})

// span is a range of bytes in a text.
type span struct{ from, to int }

// redact removes the given passwords and everything that looks like a secret from a text, and returns the number of
// pieces removed. All matches are found in the original text, so that removing one cannot hide another.
func redact(text []byte, passwords ...string) ([]byte, int) {
	spans := append(patternSpans(text), passwordSpans(text, passwords)...)
	slices.SortFunc(spans, func(a, b span) int { return a.from - b.from })
	var out []byte
	n, end := 0, 0
	for _, s := range spans {
		if s.from >= end {
			out = append(append(out, text[end:s.from]...), removed...)
			n++
		}
		end = max(end, s.to)
	}
	return append(out, text[end:]...), n
}

// patternSpans returns the places that look like secrets.
func patternSpans(text []byte) []span {
	var spans []span
	for _, pattern := range secrets() {
		for _, at := range pattern.FindAllSubmatchIndex(text, -1) {
			s := span{at[len(at)-2], at[len(at)-1]}
			if found := text[s.from:s.to]; !bytes.HasPrefix(found, removed) && !harmless().Match(found) {
				spans = append(spans, s)
			}
		}
	}
	return spans
}

// shortestPassword is the minimum length for removal by value. Shorter strings occur in every text.
const shortestPassword = 4

// passwordSpans returns the places where a password occurs, plain or encoded.
func passwordSpans(text []byte, passwords []string) []span {
	var spans []span
	for _, password := range passwords {
		if len(password) < shortestPassword {
			continue
		}
		for _, form := range encodings(password) {
			for end := 0; ; {
				i := bytes.Index(text[end:], []byte(form))
				if i < 0 {
					break
				}
				spans = append(spans, span{end + i, end + i + len(form)})
				end += i + len(form)
			}
		}
	}
	return spans
}

// encodings returns the forms that a password takes in logs, JSON, URLs and Secrets.
func encodings(password string) []string {
	inJSON, _ := json.Marshal(password) // a string always encodes
	quoted := strconv.Quote(password)
	forms := []string{password, string(inJSON[1 : len(inJSON)-1]), quoted[1 : len(quoted)-1], url.QueryEscape(password),
		url.User(password).String(), base64.RawStdEncoding.EncodeToString([]byte(password))}
	slices.Sort(forms)
	return slices.Compact(forms)
}

// maskConfiguration removes possible secrets from a configuration file, including values that span several lines, and
// returns the number of pieces removed. It is too strict for logs, where it would cut every line that mentions a token.
func maskConfiguration(text []byte) ([]byte, int) {
	masked := resource.Mask(string(text))
	return []byte(strings.ReplaceAll(masked, resource.Hidden, string(removed))), strings.Count(masked, resource.Hidden)
}

// harmless are words that stand where secrets may: names of files and types, truth values.
var harmless = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(
		`^(?:/(?:etc|var|run|root|usr)/[\w./-]*|true|false|null|none|absent|present|[\w.-]+\.(?:go:\d+|conf|key|crt|pem|yaml|json|service))$`)
})
