package resource

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/base/redact"
)

// maxRelevantLines is the number of log lines shown for a program that exited.
const maxRelevantLines = 3

// maxLineLength is the number of bytes shown per log line. Kubernetes components write lines of several thousand bytes.
const maxLineLength = 300

// weight ranks how well a log line explains why a program exited.
type weight int

const (
	weightNone    weight = iota // help text, stack traces, informational messages, systemd's own messages
	weightPlain                 // plain output, or an unknown log format
	weightWarning               // a warning that includes an error
	weightError                 // an error that the program may have survived
	weightFatal                 // a fatal error
)

// RelevantLines returns the few lines of a program's last output that explain why it exited. The lines keep their
// order, and duplicates, timestamps and source locations are removed. If no line explains the exit, it returns the last
// lines. It understands the log formats of Kubernetes components, etcd, CoreDNS, container runtimes and load balancers.
func RelevantLines(lines []string) []string {
	var best weight
	var relevant []string
	for _, line := range joinMultiline(lines) {
		text, lineWeight := weigh(line)
		if text == "" || lineWeight < best {
			continue
		}
		if lineWeight > best {
			best = lineWeight
			relevant = nil
		}
		// A crash-looping program logs the same line each time.
		relevant = append(slices.DeleteFunc(relevant, func(s string) bool { return s == text }), text)
	}

	if best == weightNone { // fall back to the last lines
		relevant = nil
		for _, line := range lines {
			line = strings.TrimSpace(line)
			if line != "" {
				relevant = append(relevant, line)
			}
		}
	}

	relevant = relevant[max(0, len(relevant)-maxRelevantLines):]
	for i, s := range relevant {
		relevant[i] = cutText(redact.MaskTokens(s), maxLineLength)
	}
	return relevant
}

// cutText truncates text to a number of bytes, and appends an ellipsis if it was longer.
func cutText(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + "…"
}

// joinMultiline joins klog's multi-line values, which are indented between "err=<" and ">".
func joinMultiline(lines []string) []string {
	var joined []string
	inValue := false
	for _, line := range lines {
		text := strings.TrimSpace(line)
		switch {
		case inValue && text == ">":
			inValue = false
		case inValue:
			joined[len(joined)-1] += " " + text
		case strings.HasSuffix(text, "=<"):
			inValue = true
			joined = append(joined, strings.TrimSuffix(text, "<"))
		default:
			joined = append(joined, text)
		}
	}
	return joined
}

// logFormats holds the patterns that match log lines.
type logFormats struct {
	klog, quotedMessage, logfmt, field, bracket *regexp.Regexp
	// fatal and irrelevant lines in unstructured output
	final, quiet *regexp.Regexp
}

var logPatterns = sync.OnceValue(func() logFormats {
	return logFormats{
		// E1220 10:19:45.000000       1 run.go:72] "command failed" err="…"
		klog:          regexp.MustCompile(`^([IWEF])\d{4} \d\d:\d\d:\d\d\.\d+ +\d+ [^\]]+\] ?(.*)$`),
		quotedMessage: regexp.MustCompile(`^("(?:[^"\\]|\\.)*")(.*)$`),
		logfmt:        regexp.MustCompile(`^time=\S+ level=`),
		field:         regexp.MustCompile(`(?:^| )(\w+)=("(?:[^"\\]|\\.)*"|\S+)`),
		bracket:       regexp.MustCompile(`^\[(\w+)\] *(?:\(\d+\) : )?(.*)$`), // [ERROR] plugin/…, [ALERT]    (12) : …
		final: regexp.MustCompile(
			`^(?:Error: |panic: |fatal error: |flag provided but not defined: |invalid value )|^runtime: out of memory|` +
				`^\S+:\d+ - Error during parsing: |: (?:error|failed) while loading shared libraries`),
		quiet: regexp.MustCompile(
			`^(?:-|goroutine \d|created by |\S+\.go:\d+ |Usage:|See '|Use "|\S+\.(?:service|mount|socket): |(?:Started|Starting|Stopped|Stopping) )|[fF]lags:$`),
	}
})

// weigh returns the message of a log line, and its weight: how well it explains why the program exited. It tries the
// formats klog, JSON, logfmt and "[LEVEL] message", and then plain text.
func weigh(line string) (text string, w weight) {
	patterns := logPatterns()
	if m := patterns.klog.FindStringSubmatch(line); m != nil {
		return klogText(m[1], m[2])
	}

	if strings.HasPrefix(line, "{") {
		var fields map[string]any
		if json.Unmarshal([]byte(line), &fields) == nil {
			return structuredText(func(name string) string { s, _ := fields[name].(string); return s })
		}
	}
	if patterns.logfmt.MatchString(line) {
		fields := parseFields(line)
		return structuredText(func(name string) string { return fields[name] })
	}
	if m := patterns.bracket.FindStringSubmatch(line); m != nil {
		return m[2], levels[strings.ToLower(m[1])]
	}

	switch {
	case patterns.final.MatchString(line):
		return strings.TrimPrefix(line, "Error: "), weightFatal
	case patterns.quiet.MatchString(line):
		return line, weightNone
	}
	return line, weightPlain
}

// klogText returns the message and weight of a klog line. The severity is the header's first letter. The text follows
// the header, and is either a plain message, or a quoted message followed by fields.
func klogText(severity, text string) (string, weight) {
	w := map[string]weight{"E": weightError, "F": weightFatal}[severity] // otherwise weightNone
	match := logPatterns().quotedMessage.FindStringSubmatch(text)
	if match == nil {
		return text, w
	}
	message := unquoted(match[1])
	errText := parseFields(match[2])["err"]
	// joinMultiline turns a multi-line error into "err= " followed by its lines, without quotes.
	if _, rest, multiline := strings.Cut(match[2], "err= "); multiline {
		errText = rest
	}

	switch {
	case message == "command failed": // the last message of k8s.io/component-base/cli
		return errText, weightFatal
	case strings.HasPrefix(strings.ToLower(message), "leaderelection lost"):
		// The controller manager and the scheduler log this as one error among many, and then exit.
		w = weightFatal
	case severity == "W" && errText != "":
		w = weightWarning
	}
	return WithReason(message, errText), w
}

// levels maps log level names to weights.
var levels = map[string]weight{"fatal": weightFatal, "panic": weightFatal, "dpanic": weightFatal, "alert": weightFatal,
	"emerg": weightFatal, "error": weightError, "err": weightError}

// structuredText returns the message and weight of a structured log line.
func structuredText(field func(string) string) (string, weight) {
	message := field("msg")
	err := cmp.Or(field("error"), field("err"))
	w := levels[strings.ToLower(field("level"))]
	switch {
	case message == "failed to verify flags": // etcd logs this as a warning and then exits
		w = weightFatal
	case w == weightNone && err != "":
		w = weightWarning
	}
	return WithReason(message, err), w
}

// parseFields returns the name=value and name="value" pairs in a line.
func parseFields(line string) map[string]string {
	fields := map[string]string{}
	for _, m := range logPatterns().field.FindAllStringSubmatch(line, -1) {
		fields[m[1]] = unquoted(m[2])
	}
	return fields
}

func unquoted(s string) string {
	if u, err := strconv.Unquote(s); err == nil {
		return u
	}
	return s
}

// WithReason joins a reason and a message with a colon. Either may be empty.
func WithReason(reason, message string) string {
	switch {
	case message == "":
		return reason
	case reason == "":
		return message
	}
	return reason + ": " + message
}

// LastLines is the number of log lines that are read to explain why a program exited.
const LastLines = 50
