package v1alpha1

import (
	"fmt"
	"strconv"
	"strings"
)

// Part is the text of a cluster file, or of a file that it includes.
type Part struct {
	// Path is empty for the cluster file. Otherwise it is relative to the cluster file, absolute, or starts with ~/.
	Path    string
	Content []byte
}

// partMarker starts the line before each included file in a packed cluster file. Hosts store this format. The line is a
// YAML document separator, so that diffs and masking need not know about it.
const partMarker = "--- # kubewright include: "

// SplitParts returns the parts of a result of Pack, with the cluster file first. Other content is returned unchanged,
// as the only part.
func SplitParts(content []byte) []Part {
	parts := []Part{{}} // the cluster file, which has no path and no marker line
	for line := range strings.Lines(Text(content)) {
		// A marker line with a quoted path starts the next part. Beyond the limit on includes, it is ordinary content.
		if quoted, marked := strings.CutPrefix(line, partMarker); marked && len(parts) <= maxIncludes {
			if path, err := strconv.Unquote(strings.TrimSpace(quoted)); err == nil {
				parts = append(parts, Part{Path: path})
				continue
			}
		}
		last := &parts[len(parts)-1]
		last.Content = append(last.Content, line...)
	}

	if len(parts) == 1 {
		parts[0].Content = content
	}
	return parts
}

// JoinParts is the inverse of SplitParts. If there are several parts, each is converted to UTF-8 without a byte order
// mark, and ends with a line break.
func JoinParts(parts []Part) (packed []byte) {
	if len(parts) == 1 {
		return parts[0].Content
	}

	for i, p := range parts {
		if i > 0 {
			packed = fmt.Appendf(packed, "%s%q\n", partMarker, p.Path)
		}
		text := Text(p.Content)
		switch {
		case strings.HasSuffix(text, "\n"): // the next marker already starts on its own line
		case strings.Contains(text, "\r\n"):
			text += "\r\n"
		default:
			text += "\n"
		}
		packed = append(packed, text...)
	}
	return packed
}
