package resource

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Mask replaces anything that looks like a secret with "(not shown)". It is meant for files that contain no secrets as
// Kubewright writes them, but to which user-supplied flags or edits on the host may have added some. When in doubt, it
// hides the text:
//
//   - the value after a name that suggests a secret (--oidc-client-secret=, DB_PASSWORD:), even in comments: the rest
//     of the line, its continuation lines, and the next line if the value starts there; paths, booleans and durations
//     stay
//   - the values of environment variables (value:) and of Helm charts (values:), regardless of their names
//   - private keys, bootstrap tokens, service account tokens, and credentials in headers and URLs
//   - random-looking words: at least 20 characters with mixed case and digits, or at least 32 hex digits; digests and
//     SSH public keys stay
//
// Mask cannot detect a secret that looks like an ordinary word and has an innocuous name.
func Mask(text string) string {
	m := masking{indent: -1}
	shown := maskLines(text, m.line)
	if strings.Contains(shown, Hidden) {
		shown = WithoutDigest(shown) // the digest would let a reader verify guesses of the hidden text
	}
	return shown
}

// WithoutDigest removes the Pod's digest from the annotation in a static Pod manifest.
func WithoutDigest(text string) string {
	return secretPatterns().manifest.ReplaceAllString(text, "${1}…")
}

// ManifestDigest returns the Pod's digest from the annotation in a static Pod manifest, or "" if there is none. It
// also works on a manifest that is not valid YAML.
func ManifestDigest(text string) string {
	annotation := secretPatterns().manifest.FindStringSubmatch(text)
	if annotation == nil {
		return ""
	}
	return strings.TrimPrefix(annotation[0], annotation[1])
}

// masking is the state that Mask carries from one line to the next.
type masking struct {
	pem    bool // inside a private key
	quote  byte // quote character that ends the hidden text; 0 if it is not quoted
	indent int  // indentation of the secret's name, whose value continues in deeper lines; -1 if none
	next   bool // the value starts on the next line
	items  bool // the value may be a list whose items are indented like the name
}

// maskPatterns holds the patterns that match secrets and their context.
type maskPatterns struct {
	pemBegins, pemEnds *regexp.Regexp
	name               *regexp.Regexp
	separator          *regexp.Regexp   // between a name and its value
	noValue            *regexp.Regexp   // rest of a line whose value starts on the next line
	harmless           *regexp.Regexp   // values that are not secret under any name
	tokens             []*regexp.Regexp // secrets recognizable without a name, in a capture group
	word               *regexp.Regexp   // words long enough to be checked for randomness
	digest, sshType    *regexp.Regexp   // prefixes of random-looking words that are not secret
	hex                *regexp.Regexp
	manifest           *regexp.Regexp // the digest annotation of a manifest
	valuesKey, anchor  *regexp.Regexp // for comments and invalid YAML
}

// secretPatterns compiles the patterns on first use, because most agents never need them.
var secretPatterns = sync.OnceValue(func() maskPatterns {
	return maskPatterns{
		pemBegins: regexp.MustCompile(`-----BEGIN [A-Z0-9 ]*PRIVATE KEY`),
		pemEnds:   regexp.MustCompile(`-----END [A-Z0-9 ]*PRIVATE KEY`),
		name:      regexp.MustCompile(`[\w.-]+`),
		separator: regexp.MustCompile(`^["']?[ \t]*[:=]?[ \t]*`),
		noValue:   regexp.MustCompile(`^["']?[ \t]*[:=,]?[ \t]*(?:[|>][0-9+-]{0,2})?["'\[{]?[ \t]*$`),
		harmless: regexp.MustCompile(`^(?:true|false|null|none|(?:[0-9]+(?:ms|s|m|h))+|` +
			`(?:~|/(?:etc|var|run|root|usr|opt|srv|home))/[\w./-]*(?:,/[\w./-]+)*)?$`),
		tokens: []*regexp.Regexp{
			regexp.MustCompile(`\b([a-z0-9]{6}\.[a-z0-9]{16})\b`),     // a bootstrap token
			regexp.MustCompile(`\b(eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*)`), // a service account token
			regexp.MustCompile(`(?i)\b(?:bearer|basic)[ \t]+([^ \t"']+)`),
			regexp.MustCompile(`://[^/\s:@"']*:([^/\s@"']+)@`),
		},
		word:      regexp.MustCompile(`[\w+/-]{20,}={0,2}`),
		digest:    regexp.MustCompile(`sha(?:256|512):$`),
		sshType:   regexp.MustCompile(`(?:ssh|ecdsa|sk)-[\w@.-]+ $`),
		hex:       regexp.MustCompile(`^[0-9a-fA-F]{32,}$`),
		valuesKey: regexp.MustCompile(`\bvalues["']?\s*:`),
		anchor:    regexp.MustCompile(`(?:^|[\s\[{,])&[\w-]+`),
		manifest:  regexp.MustCompile(`(?m)^( +` + regexp.QuoteMeta(ManifestAnnotation) + `: ).*`),
	}
})

// line returns the masked form of a line, and updates the state for the next one. It hides the whole line if that
// continues a secret, and otherwise looks for a secret that starts on it.
func (m *masking) line(line string) string {
	indent := len(line) - len(strings.TrimLeft(line, " \t"))
	hiddenLine := line[:indent] + Hidden
	switch {
	case m.pem || secretPatterns().pemBegins.MatchString(line):
		m.pem = !secretPatterns().pemEnds.MatchString(line)
		return hiddenLine
	case indent == len(line): // blank
		return line
	case m.quote != 0: // inside a quoted secret
		if unbalanced(line, m.quote) {
			m.quote = 0
		}
		return hiddenLine
	case m.next && slices.Contains([]string{"mode: Webhook", "mode: AlwaysAllow"}, line[indent:]):
		m.next = false // below "authorization:" in the kubelet's configuration
		return line
	case m.indent >= 0 && (m.next || indent > m.indent || (m.items && indent == m.indent && line[indent] == '-')):
		// The value of a secret starts or continues here: deeper than its name, or as an item of its list.
		m.next = false
		m.trackQuote(line)
		return hiddenLine
	case m.items && line[indent] == '#': // a comment does not end a block, however it is indented
		return hiddenLine
	}

	*m = masking{indent: -1}
	valueStart, onThisLine, found := secretIn(line)
	switch {
	case !found:
		return maskWords(line)
	case !onThisLine:
		*m = masking{indent: indent, next: true, items: line[indent] != '-'}
		return maskWords(line)
	}

	m.indent = indent
	m.trackQuote(line)
	return maskWords(line[:valueStart]) + Hidden
}

// trackQuote records that a line ends inside a quoted string. Quotes in comments are ignored.
func (m *masking) trackQuote(line string) {
	for _, quote := range []byte{'"', '\''} {
		if unbalanced(line, quote) && !strings.HasPrefix(strings.TrimSpace(line), "#") {
			m.quote = quote
			return
		}
	}
}

// unbalanced reports whether a line contains an odd number of unescaped quote characters.
func unbalanced(line string, quote byte) bool {
	return strings.Count(strings.ReplaceAll(strings.ReplaceAll(line, `\\`, ""), `\"`, ""), string(quote))%2 == 1
}

// secretIn finds the first name in a line that suggests a secret and whose value is not known to be harmless. It
// returns the offset of the value, and whether the value starts on this line rather than the next.
func secretIn(line string) (valueStart int, onThisLine, found bool) {
	for _, span := range secretPatterns().name.FindAllStringIndex(line, -1) {
		name := line[span[0]:span[1]]
		rest := line[span[1]:]
		separator := secretPatterns().separator.FindString(rest)
		// The values of environment variables and of Helm charts are hidden whatever their names.
		isValueKey := (name == "value" || name == "values") && strings.Contains(separator, ":")
		if !isValueKey && !NamesSecret(name) {
			continue
		}
		if span[0] > 0 && line[span[0]-1] == '/' && !strings.ContainsAny(separator, ":= \t") {
			continue // a path element
		}

		if secretPatterns().noValue.MatchString(rest) {
			startsLine := strings.Trim(line[:span[0]], " \t-\"'[{") == ""
			hasPunctuation := strings.TrimRight(rest, "\"' \t") != "" // such as ":" or "="
			if startsLine || hasPunctuation {
				return 0, false, true
			}
			continue // the word is a value, not a name
		}
		value := strings.Trim(rest[len(separator):], "\"' \t,]}")
		if !secretPatterns().harmless.MatchString(value) {
			return span[1] + len(separator), true, true
		}
	}
	return 0, false, false
}

// NamesSecret reports whether a name suggests a secret. Case and word separators are ignored.
func NamesSecret(name string) bool {
	// This runs for every word of every diff, and a strings.Replacer would allocate 6 KiB each time.
	name = strings.ToLower(name)
	for _, separator := range []string{"_", "-", "."} {
		name = strings.ReplaceAll(name, separator, "")
	}

	secretWords := []string{"password", "passwd", "passphrase", "secret", "token", "credential", "bearer", "apikey",
		"accesskey", "privatekey", "signingkey", "encryptionkey", "certificatekey", "keydata"}
	if slices.ContainsFunc(secretWords, func(word string) bool { return strings.Contains(name, word) }) {
		return true
	}

	// A plain "key" is a label key.
	return name != "key" && slices.ContainsFunc([]string{"auth", "authorization", "key", "pass", "pwd", "cookie"},
		func(word string) bool { return strings.HasSuffix(name, word) })
}

// withoutTokens hides tokens, and credentials in headers and URLs.
func withoutTokens(line string) string {
	for _, t := range secretPatterns().tokens {
		line = hideMatches(line, t.FindAllStringSubmatchIndex(line, -1), func(int, int) bool { return true })
	}
	return line
}

// maskWords hides the words in a line that look like secrets regardless of their context.
func maskWords(line string) string {
	line = withoutTokens(line)
	return hideMatches(line, secretPatterns().word.FindAllStringIndex(line, -1), func(from, to int) bool {
		known := secretPatterns().digest.MatchString(line[:from]) ||
			(secretPatterns().sshType.MatchString(line[:from]) && strings.HasPrefix(line[from:to], "AAAA"))
		return !known && slices.ContainsFunc(strings.Split(strings.TrimRight(line[from:to], "="), "/"), looksRandom)
	})
}

// hideMatches hides the last submatch of each match for which hide returns true.
func hideMatches(line string, places [][]int, hide func(from, to int) bool) string {
	var b strings.Builder
	end := 0
	for _, p := range places {
		from := p[len(p)-2]
		to := p[len(p)-1]
		if hide(from, to) {
			b.WriteString(line[end:from] + Hidden)
			end = to
		}
	}
	return b.String() + line[end:]
}

// looksRandom reports whether a word looks randomly generated.
func looksRandom(word string) bool {
	if len(word) < 20 {
		return false
	}
	return (secretPatterns().hex.MatchString(word) && strings.ContainsAny(word, "0123456789")) ||
		(strings.ContainsAny(word, "0123456789") && strings.ToLower(word) != word && strings.ToUpper(word) != word)
}

// Hidden is the placeholder for masked text.
const Hidden = "(not shown)"
