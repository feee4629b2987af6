package hostrange

import (
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
)

var (
	word    = regexp.MustCompile(`[\w.-]*\w`)
	address = regexp.MustCompile(`(\d+(\.\d+){3}|\[[\da-f:]+\]|[\w-]+(\.[\w-]+)+):\d+`)
)

// Message is a text about a host.
type Message struct{ Host, Text string }

// About returns a message that starts with the host's name, once.
func About(host, text string) Message {
	if host != "" && !strings.HasPrefix(text, host+": ") && !strings.HasPrefix(text, host+" ") {
		text = host + ": " + text
	}
	return Message{host, text}
}

// Masked returns the text with a placeholder for the host's name.
func (m Message) Masked() string {
	if m.Host == "" || !strings.Contains(m.Text, m.Host) {
		return m.Text
	}
	return word.ReplaceAllStringFunc(m.Text, func(w string) string {
		if w == m.Host {
			return "<host>"
		}
		return w
	})
}

// Cause returns a text that is equal for messages that differ only in their host and in addresses with a port.
func (m Message) Cause() string { return address.ReplaceAllString(m.Masked(), "") }

// Merge returns one line for all messages that have the same Cause, with their hosts as ranges. If the messages differ
// in details, the first serves as an example; with fewer than three hosts, each keeps its own line instead.
func Merge(messages []Message) (lines []string) {
	for _, similar := range lists.Group(messages, Message.Cause) {
		var hosts, texts []string
		first := similar[0]
		identical := true
		textWithoutHost := strings.TrimPrefix(first.Text, first.Host+": ")
		for _, m := range similar {
			hosts = append(hosts, m.Host)
			texts = append(texts, m.Text)
			identical = identical && m.Text == m.Host+": "+textWithoutHost
		}

		hostCount := len(slices.Compact(slices.Clone(hosts))) // a host may have several messages in a row
		switch {
		case identical:
			lines = append(lines, Format(hosts)+": "+textWithoutHost)
		case hostCount < shortestRange:
			lines = append(lines, texts...)
		default:
			lines = append(lines, Format(hosts)+", for example "+first.Text)
		}
	}
	return lines
}
