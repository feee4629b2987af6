// Package redact filters the text that leaves the program: output, errors, journals and support bundles. It hides
// secrets, and removes the control characters with which a host could forge output. It depends on no other package of
// Kubewright.
package redact

import (
	"encoding/base64"
	"encoding/json"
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
				f.distinctive = union(f.distinctive, encodings(line))
			case len(line) >= shortestSecret:
				f.ordinary = union(f.ordinary, encodings(line))
			}
		}
	}
}

func isLineBreak(r rune) bool { return r == '\n' || r == '\r' }

// isDistinctive reports whether a secret is too long and too unusual to be a word of a message or a field of JSON.
func isDistinctive(secret string) bool {
	onlyLetters := !strings.ContainsFunc(secret, func(r rune) bool { return !unicode.IsLetter(r) })
	mayBeWord := onlyLetters && len(secret) <= longestWord
	return len(secret) >= shortestDistinctive && !mayBeWord
}

// encodings returns the forms that a secret takes in logs, JSON, URLs and Secrets.
func encodings(secret string) []string {
	inJSON, _ := json.Marshal(secret) // Encoding a string as JSON cannot fail.
	quoted := strconv.Quote(secret)
	return []string{secret, string(inJSON[1 : len(inJSON)-1]), quoted[1 : len(quoted)-1], url.QueryEscape(secret),
		url.User(secret).String(), base64.RawStdEncoding.EncodeToString([]byte(secret))}
}

func union(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// Text returns a text without secrets and control characters.
func (f *Filter) Text(text string) string {
	hidden, _ := f.hide(text, outsideKey)
	return Printable(hidden)
}

// hide replaces the secrets in one piece of a longer text. The key argument is the second result for the piece before.
func (f *Filter) hide(text string, key openKey) (string, openKey) {
	spans, key := f.find(text, key)
	hidden, _ := replace(text, spans, Hidden)
	return hidden, key
}

// find returns the parts of a text that are secret for certain.
func (f *Filter) find(text string, key openKey) ([]span, openKey) {
	f.mu.RLock()
	defer f.mu.RUnlock()

	inKeys, key := privateKeyLines(text, key)
	return slices.Concat(inKeys, matches(text, credentials()), occurrences(text, f.distinctive)), key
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
