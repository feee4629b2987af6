package resource

import (
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/redact"
)

// maxDistinctErrors is the number of errors that are quoted from one log.
const maxDistinctErrors = 5

var (
	// varyingWord matches the parts in which repetitions of an error differ: times, ports, addresses, IDs and counts.
	varyingWord = regexp.MustCompile(`[\w.:-]*\d[\w.:-]*`)
	// containerSpec matches the whole container that some errors of the kubelet print, including its environment.
	containerSpec = regexp.MustCompile(`&Container\{.*\}`)
)

// DistinctErrors returns the last few errors in a program's log, oldest first and without secrets. Of errors that
// differ only in words with digits, it returns the latest. Unlike RelevantLines, it is meant for a program that may
// still be running, so it does not prefer fatal errors, and returns nothing if the log has no errors.
func DistinctErrors(lines []string) []string {
	var list []string
	seen := map[string]bool{}
	for _, line := range slices.Backward(joinMultiline(lines)) {
		text, lineWeight := weigh(line)
		if text == "" || lineWeight < weightWarning {
			continue
		}

		text = containerSpec.ReplaceAllString(strings.Join(strings.Fields(text), " "), "…")
		pattern := varyingWord.ReplaceAllString(text, "#")
		if !seen[pattern] && len(list) < maxDistinctErrors {
			seen[pattern] = true
			list = append(list, cutMiddle(redact.Mask(text)))
		}
	}
	slices.Reverse(list)
	return list
}

// cutMiddle shortens a long error. It keeps more of the end, because a wrapped error has its cause there.
func cutMiddle(text string) string {
	const head = maxLineLength / 3
	if len(text) <= maxLineLength {
		return text
	}
	return strings.ToValidUTF8(text[:head]+"…"+text[len(text)-(maxLineLength-head):], "")
}
