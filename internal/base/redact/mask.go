package redact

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
	m := masking{nameIndent: noName}
	return maskLines(text, m.line)
}

// masking is the state that Mask carries from one line to the next.
type masking struct {
	inPrivateKey bool // between the BEGIN and END lines of a PEM private key
	quote        byte // quote character that ends the hidden text; 0 if it is not quoted
	nameIndent   int  // indentation of the secret's name, whose value continues in deeper lines; or noName
	onNextLine   bool // the value starts on the next line
	mayBeList    bool // the value may be a list whose items are indented like the name
}

// noName is the value of masking.nameIndent outside a secret.
const noName = -1

// maskPatterns holds the patterns that match the context of secrets in a file.
type maskPatterns struct {
	name              *regexp.Regexp
	separator         *regexp.Regexp // between a name and its value
	noValue           *regexp.Regexp // rest of a line whose value starts on the next line
	harmless          *regexp.Regexp // values that are not secret under any name
	word              *regexp.Regexp // words long enough to be checked for randomness
	digest, sshType   *regexp.Regexp // prefixes of random-looking words that are not secret
	hex               *regexp.Regexp
	valuesKey, anchor *regexp.Regexp // for comments and invalid YAML
}

// syntax compiles the patterns on first use, because most agents never need them.
var syntax = sync.OnceValue(func() maskPatterns {
	return maskPatterns{
		name:      regexp.MustCompile(`[\w.-]+`),
		separator: regexp.MustCompile(`^["']?[ \t]*[:=]?[ \t]*`),
		noValue:   regexp.MustCompile(`^["']?[ \t]*[:=,]?[ \t]*(?:[|>][0-9+-]{0,2})?["'\[{]?[ \t]*$`),
		harmless: regexp.MustCompile(`^(?:true|false|null|none|(?:[0-9]+(?:ms|s|m|h))+|` +
			`(?:~|/(?:etc|var|run|root|usr|opt|srv|home))/[\w./-]*(?:,/[\w./-]+)*)?$`),
		word:      regexp.MustCompile(`[\w+/-]{20,}={0,2}`),
		digest:    regexp.MustCompile(`sha(?:256|512):$`),
		sshType:   regexp.MustCompile(`(?:ssh|ecdsa|sk)-[\w@.-]+ $`),
		hex:       regexp.MustCompile(`^[0-9a-fA-F]{32,}$`),
		valuesKey: regexp.MustCompile(`\bvalues["']?\s*:`),
		anchor:    regexp.MustCompile(`(?:^|[\s\[{,])&[\w-]+`),
	}
})

// line returns the masked form of a line, and updates the state for the next one. It hides the whole line if that
// continues a secret, and otherwise looks for a secret that starts on it.
func (m *masking) line(line string) string {
	indent := len(line) - len(strings.TrimLeft(line, " \t"))
	hiddenLine := line[:indent] + Hidden
	switch {
	case m.inPrivateKey || keyHeader().MatchString(line):
		m.inPrivateKey = !keyFooter().MatchString(line)
		return hiddenLine
	case indent == len(line): // blank
		return line
	case m.quote != 0: // inside a quoted secret
		if unbalanced(line, m.quote) {
			m.quote = 0
		}
		return hiddenLine
	case m.onNextLine && slices.Contains([]string{"mode: Webhook", "mode: AlwaysAllow"}, line[indent:]):
		// The key "authorization:" in the kubelet's configuration suggests a secret, but these values are harmless.
		m.onNextLine = false
		return line
	case m.continuesValue(line, indent):
		m.onNextLine = false
		m.trackQuote(line)
		return hiddenLine
	case m.mayBeList && line[indent] == '#': // a comment does not end a block, however it is indented
		return hiddenLine
	}

	// Any earlier secret has ended.
	*m = masking{nameIndent: noName}
	if !needsSearch(line) {
		return line
	}

	position, valueStart := secretIn(line)
	if position == noSecret {
		return maskWords(line)
	}

	m.nameIndent = indent
	if position == valueOnNextLine {
		m.onNextLine = true
		m.mayBeList = line[indent] != '-' // if the name is itself in a list, the next item is not its value
		return maskWords(line)
	}
	m.trackQuote(line)
	return maskWords(line[:valueStart]) + Hidden
}

// needsSearch reports whether a line has anything that the patterns could match. Most lines do not, and the patterns
// are too slow for all files of thousands of hosts.
func needsSearch(line string) bool {
	length := 0 // of the current word
	hasDigit := false
	for _, c := range []byte(line) {
		if c == ' ' || c == '/' {
			length = 0
			hasDigit = false
			continue
		}
		length++
		hasDigit = hasDigit || ('0' <= c && c <= '9') || c == '.' // a bootstrap token may have only letters, and a dot
		if hasDigit && length >= shortestRandom {
			return true
		}
	}

	folded := foldName(line)
	return slices.ContainsFunc([]string{"pass", "pwd", "secret", "token", "credential", "bearer", "basic", "key",
		"auth", "cookie", "value", "eyj", "@", "heartbeaturl"},
		func(part string) bool { return strings.Contains(folded, part) })
}

// continuesValue reports whether a line that is not blank belongs to the value of a secret named on an earlier line:
// it is the value's first line, is indented deeper than the name, or is an item of the name's list.
func (m *masking) continuesValue(line string, indent int) bool {
	if m.nameIndent == noName {
		return false
	}
	isListItem := m.mayBeList && indent == m.nameIndent && line[indent] == '-'
	return m.onNextLine || indent > m.nameIndent || isListItem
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

// secretPosition tells where the value of a secret starts, relative to the line that has its name.
type secretPosition int

const (
	noSecret secretPosition = iota
	valueOnThisLine
	valueOnNextLine
)

// secretIn finds the first name in a line that suggests a secret and whose value is not known to be harmless. It
// returns the line on which the value starts and, if that is this line, the offset of the value.
func secretIn(line string) (position secretPosition, valueStart int) {
	for _, span := range syntax().name.FindAllStringIndex(line, -1) {
		start := span[0]
		end := span[1]
		name := line[start:end]
		rest := line[end:]
		separator := syntax().separator.FindString(rest)
		// The values of environment variables and of Helm charts are hidden whatever their names.
		isValueKey := (name == "value" || name == "values") && strings.Contains(separator, ":")
		if !isValueKey && !NamesSecret(name) {
			continue
		}
		if start > 0 && line[start-1] == '/' && !strings.ContainsAny(separator, ":= \t") {
			continue // a path element
		}

		if syntax().noValue.MatchString(rest) {
			startsLine := strings.Trim(line[:start], " \t-\"'[{") == ""
			hasPunctuation := strings.TrimRight(rest, "\"' \t") != "" // such as ":" or "="
			if startsLine || hasPunctuation {
				return valueOnNextLine, 0
			}
			continue // the word is a value, not a name
		}
		value := strings.Trim(rest[len(separator):], "\"' \t,]}")
		if !syntax().harmless.MatchString(value) {
			return valueOnThisLine, end + len(separator)
		}
	}
	return noSecret, 0
}

// MaskTokens hides only tokens, and credentials in headers and URLs.
func MaskTokens(line string) string {
	masked, _ := replace(line, matches(line, filePatterns()), Hidden)
	return masked
}

// maskWords hides the words in a line that look like secrets regardless of their context.
func maskWords(line string) string {
	line = MaskTokens(line)

	var random []span
	for _, at := range syntax().word.FindAllStringIndex(line, -1) {
		before := line[:at[0]]
		word := line[at[0]:at[1]]
		isPublic := syntax().digest.MatchString(before) ||
			(syntax().sshType.MatchString(before) && strings.HasPrefix(word, "AAAA"))
		if !isPublic && slices.ContainsFunc(strings.Split(strings.TrimRight(word, "="), "/"), looksRandom) {
			random = append(random, span{from: at[0], to: at[1]})
		}
	}
	masked, _ := replace(line, random, Hidden)
	return masked
}

// shortestRandom is the length from which a word can look random.
const shortestRandom = 20

// looksRandom reports whether a word looks randomly generated.
func looksRandom(word string) bool {
	if len(word) < shortestRandom {
		return false
	}
	return (syntax().hex.MatchString(word) && strings.ContainsAny(word, "0123456789")) ||
		(strings.ContainsAny(word, "0123456789") && strings.ToLower(word) != word && strings.ToUpper(word) != word)
}
