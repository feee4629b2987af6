package kubeyaml

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// maxSeparators limits the lines, commas and brackets of a file. The YAML library needs 200 bytes for each value,
// however short, so their number is estimated before parsing.
const maxSeparators = 1_000_000

// Documents parses YAML documents or a series of JSON objects, and returns those that are not empty. The error is an
// Error.
func Documents(text string) ([]*yaml.Node, error) {
	// Files that were joined with cat can have a byte order mark at the start of any line.
	text = strings.ReplaceAll(strings.TrimPrefix(text, "\ufeff"), "\n\ufeff", "\n")
	if err := checkText(text); err != nil {
		return nil, err
	}
	if documents, isJSON := jsonDocuments(text); isJSON {
		return documents, nil
	}

	var documents []*yaml.Node
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var n yaml.Node
		switch err := decoder.Decode(&n); {
		case errors.Is(err, io.EOF):
			return documents, nil
		case err != nil:
			return nil, syntaxError(err, text)
		case len(n.Content) > 0 && n.Content[0].Tag != "!!null":
			documents = append(documents, n.Content[0])
		}
	}
}

// checkText returns an Error for invalid UTF-8 and control characters, for which the YAML library reports no line. It
// also refuses text with too many values, whose number it estimates from the separators.
func checkText(text string) error {
	separators := 0
	for at, r := range text {
		switch {
		case r == '\n' || r == ',' || r == '[' || r == '{':
			separators++
		case r == utf8.RuneError && !strings.HasPrefix(text[at:], string(utf8.RuneError)):
			// range yields RuneError for an invalid byte, but also for a correctly encoded U+FFFD, which is allowed.
			return Error{lineAt(text, at), "the line is not valid UTF-8; save the file as UTF-8"}
		case unicode.IsControl(r) && !strings.ContainsRune("\t\r\u0085", r):
			return Error{lineAt(text, at), fmt.Sprintf("the line has a control character (%U); remove it", r)}
		}
	}

	if separators > maxSeparators {
		return Error{0, fmt.Sprintf("the file has more than %d lines and values; split it", maxSeparators)}
	}
	return nil
}

func lineAt(text string, offset int) int { return 1 + strings.Count(text[:offset], "\n") }

func syntaxError(err error, text string) error {
	line, message := SplitError(err)
	// This is the only message of the parser that quotes the input, such as a password that starts with *.
	if rest, unknown := strings.CutPrefix(message, "unknown anchor '"); unknown {
		name, _, _ := strings.Cut(rest, "'")
		return Error{lineAt(text, max(0, strings.Index(text, "*"+name))),
			"an alias has no anchor; put text that starts with * in quotes"}
	}
	line = max(1, line)
	if lines := strings.Split(text, "\n"); line <= len(lines) && strings.Contains(lines[line-1], "{{") {
		message += "; templates such as {{ … }} are not expanded"
	}
	return Error{line, "invalid YAML: " + message}
}

// SplitError returns the line and the message of an error from the YAML library. The line is 0 if the error has none.
func SplitError(err error) (line int, message string) {
	message = strings.TrimPrefix(err.Error(), "yaml: ")
	place, rest, _ := strings.Cut(message, ": ")
	line, parseErr := strconv.Atoi(strings.TrimPrefix(place, "line "))
	if parseErr != nil {
		return 0, message
	}

	// The library's parser, which reports these errors, numbers lines from 0. Its scanner numbers them from 1.
	for _, expected := range []string{"key", "node content", "'-' indicator", "',' or ", "<document start>"} {
		if strings.HasPrefix(rest, "did not find expected "+expected) {
			return line + 1, rest
		}
	}
	return line, rest
}
