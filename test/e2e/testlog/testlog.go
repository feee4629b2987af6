// Package testlog keeps a test's progress apart from its failures. The testing package prints t.Log and t.Error alike,
// so the end-to-end tests report progress with Printf, and every message that starts with a file and line is a failure.
package testlog

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

// Printf logs progress with the time in UTC, which the saved journals of the machines use too.
func Printf(t testing.TB, format string, args ...any) {
	fmt.Fprint(t.Output(), progress(time.Now(), fmt.Sprintf(format, args...)))
}

// Print is like Printf, and formats its arguments as t.Log does.
func Print(t testing.TB, args ...any) { Printf(t, "%s", fmt.Sprintln(args...)) }

// progress marks every line, so that quoted output of another program is never taken for a failure.
func progress(now time.Time, text string) string {
	return now.UTC().Format(time.TimeOnly) + " | " +
		strings.ReplaceAll(strings.TrimRight(text, "\n"), "\n", "\n         | ") + "\n"
}

// A long failure is cut to its first and last lines, because a quoted command prints its error last.
const headLines, tailLines = 10, 30

var failureStart = regexp.MustCompile(`^(?:( +)\S+\.go:\d+:(?: |$)|panic: |fatal error: )`)

// FirstFailure returns the first failure, panic or timeout in the output of a test binary, or "" if there is none.
func FirstFailure(output []byte) string {
	var failure []string // the lines of the message so far, or nil before a message starts
	var indent string    // the indentation of the message's first line
	for raw := range bytes.Lines(output) {
		line := strings.TrimRight(string(raw), "\n")
		if failure == nil {
			if m := failureStart.FindStringSubmatch(line); m != nil {
				failure = []string{line}
				indent = m[1]
			}
			continue
		}

		// The message continues in the lines that are indented further.
		if strings.HasPrefix(line, indent+"    ") || strings.HasPrefix(line, "\t") {
			failure = append(failure, line)
			continue
		}
		// The message has ended. If it was only the reason for skipping a test, search on.
		if !strings.Contains(line, "--- SKIP: ") {
			break
		}
		failure = nil
	}

	// Replace the middle of a long message with a line that counts the omitted lines.
	if omitted := len(failure) - headLines - tailLines; omitted > 1 {
		failure[headLines] = fmt.Sprintf("%s    (%d lines omitted)", indent, omitted)
		failure = append(failure[:headLines+1], failure[headLines+omitted:]...)
	}
	return strings.Join(failure, "\n")
}
