// Package redact filters the text that leaves the program: output, errors, journals and support bundles. It hides
// secrets, and removes the control characters with which a host could forge output. patterns.go holds the patterns
// that recognize secrets. The package depends only on kubeyaml.
package redact

import (
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
)

// Hidden is the placeholder for a secret.
const Hidden = "(not shown)"

// Filter hides the secrets that it was given, and those that are recognizable by their form, such as private keys. It
// leaves JSON valid. The zero value is ready for use, and all methods are safe for concurrent use.
type Filter struct {
	mu sync.RWMutex
	// distinctive holds the forms of the secrets that do not occur in a text by chance.
	distinctive []string
	// ordinary holds the forms of the other secrets, such as "admin". Replacing them would garble the output, and its
	// gaps would reveal them, so only Strict does.
	ordinary []string
	// named holds the settings whose values are not distinctive. Such a value is hidden where it follows its name.
	named []setting
}

// The lengths of secrets, in bytes, that decide whether the filter searches for them.
const (
	shortestSecret      = 4 // anything shorter occurs in every text
	shortestDistinctive = 8
	longestWord         = 15
)

// Add makes the filter hide the given secrets wherever they occur, plain or encoded.
func (f *Filter) Add(secrets ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, secret := range secrets {
		// Output is filtered in lines, so search for each line on its own.
		for _, line := range strings.FieldsFunc(secret, isLineBreak) {
			switch {
			case isDistinctive(line):
				f.distinctive = append(f.distinctive, encodings(line)...)
			case len(line) >= shortestSecret:
				f.ordinary = append(f.ordinary, encodings(line)...)
			}
		}
	}
	f.distinctive = unique(f.distinctive)
	f.ordinary = unique(f.ordinary)
}

func isLineBreak(r rune) bool { return r == '\n' || r == '\r' }

// isDistinctive reports whether a secret is too long and too unusual to be a word of a message or a field of JSON.
func isDistinctive(secret string) bool {
	onlyLetters := !strings.ContainsFunc(secret, func(r rune) bool { return !unicode.IsLetter(r) })
	mayBeWord := onlyLetters && len(secret) <= longestWord
	return len(secret) >= shortestDistinctive && !mayBeWord
}

// encodings returns the forms that a secret takes in logs, YAML, JSON, URLs and Secrets.
func encodings(secret string) []string {
	quoted := strconv.Quote(secret)
	quoted = quoted[1 : len(quoted)-1]
	return slices.Concat(jsonForms(secret), jsonForms(quoted), []string{secret, quoted,
		strings.ReplaceAll(secret, "'", "''"), url.QueryEscape(secret), url.User(secret).String(),
		base64.RawStdEncoding.EncodeToString([]byte(secret))})
}

// jsonForms returns a text as it appears inside a JSON string, with and without the escaping for HTML.
func jsonForms(text string) []string {
	forHTML, _ := json.Marshal(text)            // Encoding a string as JSON cannot fail.
	plain, _ := jsontext.AppendQuote(nil, text) // The error only reports that invalid UTF-8 was replaced.
	return []string{string(forHTML[1 : len(forHTML)-1]), string(plain[1 : len(plain)-1])}
}

func unique(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

// Text returns a text without secrets and control characters.
func (f *Filter) Text(text string) string {
	hidden, _ := f.hide(text, outsideKey)
	return Printable(hidden)
}

// hide replaces the secrets in one piece of a longer text. The key argument is the second result for the piece before.
func (f *Filter) hide(text string, key openKey) (string, openKey) {
	spans, key := f.find(text, key)
	hidden, _ := replace(text, fitToJSON(text, spans), Hidden)
	return hidden, key
}

// find returns the parts of a text that are secret for certain.
func (f *Filter) find(text string, key openKey) ([]span, openKey) {
	f.mu.RLock()
	defer f.mu.RUnlock()

	inKeys, key := privateKeyLines(text, key)
	return slices.Concat(inKeys, matches(text, outputPatterns()), occurrences(text, f.distinctive),
		afterNames(text, f.named)), key
}

// Printable replaces control characters, except newlines and tabs, with spaces. Code that draws on a terminal calls it
// for the text of hosts and Pods, because an Interactive writer passes these characters.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return ' '
		}
		return r
	}, text)
}

// Error returns an error that wraps err, and has its filtered message. It returns nil for nil.
func (f *Filter) Error(err error) error {
	if err == nil {
		return nil
	}
	return filteredError{cause: err, message: f.Text(err.Error())}
}

type filteredError struct {
	cause   error
	message string
}

func (e filteredError) Error() string { return e.message }

func (e filteredError) Unwrap() error { return e.cause }
