package redact

import (
	"regexp"
	"slices"
	"strings"
)

// span is a range of bytes in a text.
type span struct {
	from, to int
	quoted   bool // the placeholder needs quotes, because it replaces a number in JSON
}

// replace puts a placeholder in the place of each span, and returns the number of placeholders. Overlapping spans share
// one. All spans come from the original text, so that one replacement cannot prevent another.
func replace(text string, spans []span, placeholder string) (string, int) {
	if len(spans) == 0 {
		return text, 0
	}
	slices.SortFunc(spans, func(a, b span) int { return a.from - b.from })

	var out strings.Builder
	count := 0
	end := 0 // the text before this offset has been copied or replaced
	for _, s := range spans {
		if s.from >= end {
			quote := ""
			if s.quoted {
				quote = `"`
			}
			out.WriteString(text[end:s.from] + quote + placeholder + quote)
			count++
		}
		end = max(end, s.to)
	}
	return out.String() + text[end:], count
}

// occurrences returns the parts of a text that equal one of the values.
func occurrences(text string, values []string) []span {
	var spans []span
	for _, value := range values {
		offset := 0
		for {
			i := strings.Index(text[offset:], value)
			if i < 0 {
				break
			}
			spans = append(spans, span{from: offset + i, to: offset + i + len(value)})
			offset += i + len(value)
		}
	}
	return spans
}

// matches returns the parts of a text that match a pattern, or its last capture group if it has one.
func matches(text string, patterns []*regexp.Regexp) []span {
	var spans []span
	for _, pattern := range patterns {
		for _, at := range pattern.FindAllStringSubmatchIndex(text, -1) {
			spans = append(spans, span{from: at[len(at)-2], to: at[len(at)-1]})
		}
	}
	return spans
}

// openKey is the number of bytes at the start of a text that may belong to a private key that began before it.
type openKey int

const (
	outsideKey openKey = 0
	// longestKey limits the text that is hidden after a key whose end is missing. An RSA key of 8,192 bits has 6 KiB,
	// and a log adds a prefix to each line.
	longestKey openKey = 16 << 10
)

// base64Line also matches escape sequences, so that the n of JSON's \n does not count as the start of a line.
var base64Line = lazyRegexp(`\\.|[A-Za-z0-9+/=]{20,}`)

// privateKeyLines returns the lines of Base64 in the PEM private keys of a text. It leaves what stands between them,
// which may be the prefixes of a log or the punctuation of JSON. The second result is the state for the following text.
func privateKeyLines(text string, key openKey) ([]span, openKey) {
	spans, key := keyBody(text, 0, key)
	for _, header := range keyHeader().FindAllStringIndex(text, -1) {
		var lines []span
		lines, key = keyBody(text, header[1], longestKey)
		spans = append(spans, lines...)
	}
	return spans, key
}

// keyBody returns the lines of Base64 from an offset to the end of the key, and the state at the end of the text.
func keyBody(text string, offset int, key openKey) ([]span, openKey) {
	body := text[offset:min(len(text), offset+int(key))]
	body, _, ended := strings.Cut(body, keyEnds)

	var spans []span
	for _, at := range base64Line().FindAllStringIndex(body, -1) {
		if body[at[0]] != '\\' {
			spans = append(spans, span{from: offset + at[0], to: offset + at[1]})
		}
	}

	if ended {
		return spans, outsideKey
	}
	return spans, key - openKey(len(body))
}

// HasPrivateKey reports whether a file contains a private key in PEM format.
func HasPrivateKey(content []byte) bool { return keyHeader().Match(content) }
