package report

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// MaxComment is the size of a plan in Markdown, in bytes. It leaves room for the user's own text within GitHub's limit
// of 65,536 characters for a comment.
const MaxComment = 60_000

var (
	// closingFence matches the start of a line that could end a code block.
	closingFence = regexp.MustCompile("(?m)^ {0,3}```")
	// changeMarker matches the sign of a resource or of a line in a diff. Highlighting needs it in the first column.
	changeMarker = regexp.MustCompile(`(?m)^( {4}| {8})([+-])`)
)

// PlanMarkdown returns a plan, with the other warnings of its command, as a comment for a pull request. Except for the
// validated cluster name, all text from users and hosts is in code blocks, where HTML, links and mentions have no
// effect.
//
// The summary and the details are cut to fit MaxComment. Problems, removals and warnings are never cut, so the result
// is larger if they alone do not fit.
func PlanMarkdown(cluster string, p *plan.Plan, warnings []plan.Finding, full bool) (string, error) {
	options := planOptions{Lines: shownLines}
	if full {
		options = planOptions{Notes: true}
	}
	sections, err := sectionsOf(p, options)
	if err != nil {
		return "", err
	}
	for _, w := range warnings {
		sections.Warnings += plan.Finding{Host: w.Host, Message: w.Message}.String() + "\n"
	}

	var out strings.Builder
	fmt.Fprintf(&out, "### Kubewright plan for `%s`\n\n%s", cluster, sections.Totals)
	if p.Blocked() {
		out.WriteString("\n**Problems block this plan.**\n")
	}

	for _, section := range []struct{ title, text string }{
		{"Problems and notes", sections.Problems},
		{"Removals", strings.Join(words.Strings(p.Removals()), "\n")},
		{"Warnings", sections.Warnings},
	} {
		if section.text != "" {
			fmt.Fprintf(&out, "\n#### %s\n\n```text\n%s```\n", section.title, codeLines(section.text))
		}
	}

	const notice = "\nOmitted to fit a comment: %s of the summary and details. Run `kubewright plan` to see all.\n"
	// A diff block highlights only the signs that are in the first column, so move them before the indentation.
	details := changeMarker.ReplaceAllString(sections.Details, "$2$1")
	omitted := 0
	for _, section := range []struct{ before, text, after string }{
		{"\n#### Summary\n\n```text\n", sections.Summary, "```\n"},
		{"\n<details><summary>Details</summary>\n\n```diff\n", details, "```\n\n</details>\n"},
	} {
		text := codeLines(section.text)
		// Reserve twice the length of the notice's format, because the notice also contains a count.
		room := MaxComment - out.Len() - len(section.before+section.after) - 2*len(notice)
		// Cut after the last complete line that fits.
		end := strings.LastIndexByte(text[:max(0, min(room, len(text)))], '\n') + 1
		if end > 0 {
			out.WriteString(section.before + text[:end] + section.after)
		}
		omitted += strings.Count(text[end:], "\n")
	}

	if omitted > 0 {
		fmt.Fprintf(&out, notice, words.Count(omitted, "line"))
	}
	return out.String(), nil
}

// codeLines returns text as complete lines that cannot end a code block. In CommonMark, a fence that is indented by
// four spaces is ordinary content.
func codeLines(text string) string {
	if text == "" {
		return ""
	}
	return closingFence.ReplaceAllString(redact.Printable(strings.TrimSuffix(text, "\n")), "    $0") + "\n"
}
