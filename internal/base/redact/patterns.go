package redact

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// scope is a set of the kinds of text in which a pattern applies.
type scope int

const (
	inOutput        scope = 1 << iota // Filter.Text and Writer
	inFiles                           // Mask and MaskTokens
	inSupportBundle                   // Filter.Strict

	everywhere = inOutput | inFiles | inSupportBundle
)

// secretPatterns returns the table of all patterns that match secrets. If a pattern has a capture group, only the group
// is secret.
func secretPatterns() []scopedPattern {
	name := `(?i)` + secretNamePattern()
	return []scopedPattern{
		// No name or message resembles these. Each starts with a literal, which keeps the search fast in a plan of
		// thousands of hosts.
		{everywhere, `AGE-SECRET-KEY-(?:PQ-)?1[0-9A-Z]+`}, // the key that decrypts backups
		{everywhere, `eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*`},   // a service account token
		{everywhere, `token[ :=]+(` + bootstrapToken + `)\b`},
		{everywhere, `Bearer ([\w+/.~=-]{16,})`},
		{everywhere, urlPassword},

		// These also match some ordinary text, such as a host name.
		{inFiles | inSupportBundle, `\b` + bootstrapToken + `\b`},
		{inFiles, `(?i)\b(?:bearer|basic)[ \t]+([^ \t"']+)`},
		{inSupportBundle, `(?i)\b(?:bearer|basic) ([A-Za-z0-9+/._~=-]{8,})`},

		// Mask finds these by the structure of a file, which logs lack. Quotes may be escaped with backslashes, as in
		// JSON nested in JSON.
		{inSupportBundle,
			`(?s)` + keyBegins + privateKeyLabel + `-----.*?(?:` + keyEnds + privateKeyLabel + `-----|$)`},
		{inSupportBundle, `passwordCommand\\*["']?\s*:\s*(\[(?:"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|[^\]])*\])`},
		{inSupportBundle, name + `\\*["']?\s*[:=]\s*\\*"([^"\\]+)`},
		{inSupportBundle, name + `["']?\s*[:=]\s*'([^']+)`},
		{inSupportBundle, name + `\\*["']?\s*[:=]\s*([^\s"'\\,;{}\[\]]{6,})`},
		{inSupportBundle,
			`(?i)--?[a-z-]*(?:password|token|secret|(?:secret|access|certificate)-key)\s+([^\s"'-][^\s"']{5,})`},
		{inSupportBundle, // a container's environment variable whose name suggests a secret
			`(?i)name\\*["']?\s*:\s*\\*["']?[\w.-]*(?:password|passwd|secret|token|key)[\w.-]*\\*["']?,?\s*` +
				`\\*["']?value\\*["']?\s*:\s*\\*["']?([^\s"'\\,}]+)`},
	}
}

type scopedPattern struct {
	scope      scope
	expression string
}

const (
	// bootstrapToken is the format in "Authenticating with Bootstrap Tokens" in the Kubernetes documentation.
	bootstrapToken = `[a-z0-9]{6}\.[a-z0-9]{16}`

	// urlPassword extends to the last @ before the path, as in net/url. It includes JSON's escape sequences, except
	// those for a quote and a line break, which usually end the URL.
	urlPassword = `://(?:[^/\s:"\\]|\\[^/\s:"])*:((?:[^/\s"\\]|\\[^/\s"n])+)@`

	// The parts of the first and last line of a private key in PEM format.
	keyBegins       = "-----BEGIN "
	keyEnds         = "-----END "
	privateKeyLabel = `[A-Z0-9 ]*PRIVATE KEY`
)

// Patterns are compiled on first use, because most agents never need them.
var (
	outputPatterns        = patternsFor(inOutput)
	filePatterns          = patternsFor(inFiles)
	supportBundlePatterns = patternsFor(inSupportBundle)

	keyHeader = lazyRegexp(keyBegins + privateKeyLabel)
	keyFooter = lazyRegexp(keyEnds + privateKeyLabel)
)

func patternsFor(wanted scope) func() []*regexp.Regexp {
	return sync.OnceValue(func() []*regexp.Regexp {
		var compiled []*regexp.Regexp
		for _, p := range secretPatterns() {
			if p.scope&wanted != 0 {
				compiled = append(compiled, regexp.MustCompile(p.expression))
			}
		}
		return compiled
	})
}

func lazyRegexp(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

var (
	// passwordWords end the name of a password.
	passwordWords = []string{"password", "passwd", "passphrase"}
	// secretWords make a name suggest a secret. A hyphen stands for any word separator, or none.
	secretWords = slices.Concat(passwordWords, []string{"secret", "token", "credential", "bearer", "api-key",
		"access-key", "private-key", "signing-key", "encryption-key", "certificate-key", "key-data", "heartbeat-url"})
	// secretSuffixes suggest a secret only at the end of a name.
	secretSuffixes = []string{"auth", "authorization", "key", "pass", "pwd", "cookie"}
)

// secretNamePattern matches the end of a name whose value is secret: DB_PASSWORD, --token, AWS_SECRET_ACCESS_KEY. It is
// narrower than NamesSecret, because a support bundle must keep fields such as secretName.
func secretNamePattern() string {
	words := strings.ReplaceAll(strings.Join(secretWords, "|"), "-", `[_.-]?`)
	return `(?:auth|` + words + `)(?:[_.-]?(?:key|value|data|hash|base64))*`
}

// NamesSecret reports whether a name suggests a secret. Case and word separators are ignored.
func NamesSecret(name string) bool {
	name = foldName(name)
	if slices.ContainsFunc(foldedSecretWords(), func(word string) bool { return strings.Contains(name, word) }) {
		return true
	}
	return name != "key" && hasAnySuffix(name, secretSuffixes) // a plain "key" is a label key
}

var foldedSecretWords = sync.OnceValue(func() []string {
	return strings.Fields(foldName(strings.Join(secretWords, " ")))
})

func hasAnySuffix(name string, suffixes []string) bool {
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}

// foldName returns a name in lower case and without word separators.
func foldName(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || r == '-' || r == '.' {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}
