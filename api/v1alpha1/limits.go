package v1alpha1

import (
	"bytes"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

// MaxFileSize is the maximum size of a cluster file in bytes. It leaves 2 KiB for each of 5,000 hosts.
const MaxFileSize = 10 << 20

// Limits that keep the time and memory for a file within MaxFileSize small.
const (
	// maxNodes limits the keys and values, and maxText their total length, with aliases and ranges expanded.
	maxNodes = 1_000_000
	maxText  = 2 * MaxFileSize
	// maxItems and maxBastions limit lists, whose entries are compared with each other.
	maxItems    = 10_000
	maxBastions = 32
	// maxReported is the number of errors that are listed, and also the number of warnings.
	maxReported = 200
	// maxDecodeErrors is the number of errors after which the rest of a file is not read.
	maxDecodeErrors = 1000
	// maxQuoted limits the length of a field path or a message, which may quote the file.
	maxQuoted = 600
)

// checkSize reports whether a file is small enough to parse, and otherwise records a problem. The YAML library needs
// 200 bytes for each value, however short, so the number of values is estimated first.
func (d *document) checkSize(content []byte) bool {
	if len(content) > MaxFileSize {
		d.reject("", "", "the file is larger than %d MiB, the limit for a cluster file", MaxFileSize>>20)
		return false
	}
	count := func(s string) int { return bytes.Count(content, []byte(s)) }
	if max(count("\n"), count("\r"))+count(",")+count("[")+count("{") > maxNodes {
		d.reject("", fmt.Sprintf("at most %d", maxNodes), "the file has too many lines and values")
		return false
	}
	return true
}

// visit counts a YAML node, and reports whether decoding can continue.
func (d *document) visit(n *yaml.Node) bool {
	d.nodes++
	d.bytes += len(n.Value)
	return !d.exhausted()
}

// countRange counts the entries of a value that is a range. Validation expands only ranges that were counted.
func (d *document) countRange(value string) {
	if !strings.Contains(value, "-") {
		return
	}
	if list, _ := expandAddress(value); len(list) > 1 { // validation reports invalid ranges
		d.nodes += len(list)
		d.bytes += len(list) * len(list[0])
		d.exhausted()
	}
}

// exhausted reports whether decoding has reached a limit. It records a problem the first time.
func (d *document) exhausted() bool {
	switch {
	case d.stopped: // the problem is already recorded
	case d.nodes > maxNodes || d.bytes > maxText:
		d.stopped = true
		d.reject("", fmt.Sprintf("at most %d keys and values, with %d MiB of text", maxNodes, maxText>>20),
			"the file is too large when its YAML aliases and ranges are expanded")
	case len(d.problems) >= maxDecodeErrors:
		d.stopped = true
		d.reject("", "", "the file has more than %d errors, and was not checked to its end", maxDecodeErrors)
	}
	return d.stopped
}

// firstProblems sorts a list and cuts it to maxReported entries. One more entry then counts the omitted ones.
func firstProblems(list []Problem, plural string) []Problem {
	list = sortProblems(list)
	if len(list) <= maxReported+1 {
		return list
	}
	next := list[maxReported]
	return append(list[:maxReported], Problem{File: next.File, Line: next.Line, Column: next.Column,
		Wrong: fmt.Sprintf("%d more %s from here on are not shown", len(list)-maxReported, plural)})
}

// shorten removes the middle of a text that is longer than maxQuoted.
func shorten(text string) string {
	if len(text) <= maxQuoted {
		return text
	}
	return strings.ToValidUTF8(text[:maxQuoted/2]+"…"+text[len(text)-maxQuoted/2:], "")
}
