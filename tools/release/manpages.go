package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// commandsPage is the command reference, from which the man pages are made. A test keeps it equal to the help. Unlike
// the program's own help, it has no defaults that depend on the user or the computer, so the pages are reproducible.
const commandsPage = "docs/reference/commands.md"

var (
	// referenceSection matches a heading and its help text, and referenceRow a command and its summary.
	referenceSection = regexp.MustCompile("(?ms)^##+ ([^\n]+)\n\n```text\n(.*?)\n```$")
	referenceRow     = regexp.MustCompile(`(?m)^\| \[([a-z-]+)\]\(#[a-z-]+\) \| (.+) \|$`)
	// helpHeading matches the headings that Cobra adds to a description.
	helpHeading = regexp.MustCompile(`(?m)^(Usage|Aliases|Examples|Flags|Global Flags|Shared flags):\n`)
	// flagLine matches the first line of a flag. Its groups capture the flag with its argument, the long name, and the
	// start of the description.
	flagLine = regexp.MustCompile(`^  (?:    )?((?:-\w, )?(--[\w-]+)(?: \S+)?)  +(.*)`)
)

// reference is the content of the command reference.
type reference struct {
	commands    []summary // the top-level commands
	helps       []help    // of all commands, each before its subcommands
	sharedFlags []option
}

type summary struct{ name, text string }

// help is the help text of a command such as "kubewright backup get".
type help struct{ command, text string }

// option is a flag, with its argument in usage.
type option struct{ name, usage, description string }

// manPages returns a compressed man page for the program and for each top-level command, which also describes its
// subcommands.
func manPages(markdown, version string) ([]file, error) {
	ref, err := parseReference(markdown)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", commandsPage, err)
	}

	var files []file
	program := summary{text: "Install and maintain highly available Kubernetes clusters"}
	for _, command := range append([]summary{program}, ref.commands...) {
		var compressed bytes.Buffer
		w := gzip.NewWriter(&compressed)
		_, err := io.WriteString(w, ref.page(command, version))
		if err := errors.Join(err, w.Close()); err != nil {
			return nil, err
		}
		name := "man/man1/" + command.pageName() + ".1.gz"
		files = append(files, file{name: name, deb: "/usr/share/" + name, rpm: "/usr/share/" + name, mode: 0o644,
			content: compressed.Bytes()})
	}
	return files, nil
}

// pageName returns the name of a command's man page. The program itself has a summary without a name.
func (s summary) pageName() string { return strings.TrimSuffix(project+"-"+s.name, "-") }

func parseReference(markdown string) (reference, error) {
	var ref reference
	for _, m := range referenceRow.FindAllStringSubmatch(markdown, -1) {
		ref.commands = append(ref.commands, summary{name: m[1], text: strings.ReplaceAll(m[2], `\`, "")})
	}
	for _, m := range referenceSection.FindAllStringSubmatch(markdown, -1) {
		if m[1] == "Shared flags" {
			ref.sharedFlags = parseOptions(m[2])
		} else {
			ref.helps = append(ref.helps, help{command: m[1], text: m[2]})
		}
	}
	if len(ref.commands) == 0 || len(ref.helps) == 0 {
		return reference{}, errors.New("the page has no table of commands, or no help texts")
	}
	return ref, nil
}

// parseOptions parses a list of flags as Cobra prints it, with descriptions that may continue on further lines.
func parseOptions(text string) (options []option) {
	for line := range strings.SplitSeq(text, "\n") {
		if m := flagLine.FindStringSubmatch(line); m != nil {
			options = append(options, option{usage: m[1], name: m[2], description: m[3]})
		} else if len(options) > 0 && line != "" {
			options[len(options)-1].description += " " + strings.TrimSpace(line)
		}
	}
	return options
}

// page returns the man page of a top-level command, or of the program, in the format of man(7).
func (ref reference) page(command summary, version string) string {
	var b strings.Builder
	name := command.pageName()
	fmt.Fprintf(&b, ".TH %s 1 \"\" \"Kubewright %s\" \"Kubewright Manual\"\n.nh\n.ad l\n", strings.ToUpper(name), version)
	fmt.Fprintf(&b, ".SH NAME\n%s \\- %s\n", name, escape(command.text))

	path := strings.TrimSpace(project + " " + command.name)
	isProgram := command.name == ""
	for _, h := range ref.helps {
		switch {
		case h.command == path:
			ref.writeHelp(&b, h.text, ".SH")
		case !isProgram && strings.HasPrefix(h.command, path+" "):
			fmt.Fprintf(&b, ".SH %s\n", strings.ToUpper(h.command))
			ref.writeHelp(&b, h.text, ".SS")
		}
	}

	if !isProgram {
		fmt.Fprintf(&b, ".SH SEE ALSO\n.BR %s (1)\n", project)
		return b.String()
	}
	b.WriteString(".SH COMMANDS\n")
	for _, c := range ref.commands {
		fmt.Fprintf(&b, ".TP\n.BR %s (1)\n%s\n", escape(c.pageName()), escape(c.text))
	}
	fmt.Fprintf(&b, ".SH SEE ALSO\n%s\n", homepage)
	return b.String()
}

// writeHelp writes the sections of a help text in the usual order of a man page. macro starts each heading.
func (ref reference) writeHelp(b *strings.Builder, text, macro string) {
	bodies := helpHeading.Split(text, -1) // the description comes first, and has no heading
	sections := map[string]string{}
	for i, m := range helpHeading.FindAllStringSubmatch(text, -1) {
		sections[m[1]] = bodies[i+1]
	}
	writeSection := func(heading, body string) {
		if body != "" {
			fmt.Fprintf(b, "%s %s\n%s", macro, heading, body)
		}
	}

	writeSection("SYNOPSIS", paragraphs(sections["Usage"]))
	writeSection("DESCRIPTION", paragraphs(bodies[0]))
	writeSection("ALIASES", paragraphs(sections["Aliases"]))

	options := parseOptions(sections["Flags"] + sections["Global Flags"])
	for _, shared := range ref.sharedFlags {
		if slices.Contains(strings.Fields(sections["Shared flags"]), shared.name) {
			options = append(options, shared)
		}
	}
	slices.SortFunc(options, func(a, b option) int { return strings.Compare(a.name, b.name) })
	var list strings.Builder
	for _, o := range options {
		fmt.Fprintf(&list, ".TP\n\\fB%s\\fR\n%s\n", escape(o.usage), escape(o.description))
	}
	writeSection("OPTIONS", list.String())
	writeSection("EXAMPLES", paragraphs(sections["Examples"]))
}

// paragraphs converts help text, in which indented lines keep their layout and other lines can be filled.
func paragraphs(text string) string {
	var b strings.Builder
	for line := range strings.Lines(strings.TrimRight(text, "\n")) {
		line = strings.TrimSuffix(line, "\n")
		unindented, keepsLayout := strings.CutPrefix(line, "  ")
		switch {
		case line == "":
			b.WriteString(".PP\n")
		case keepsLayout:
			fmt.Fprintf(&b, ".nf\n%s\n.fi\n", escape(unindented))
		default:
			b.WriteString(escape(line) + "\n")
		}
	}
	return strings.ReplaceAll(b.String(), ".fi\n.nf\n", "") // join adjacent lines that keep their layout
}

// escape returns a line that roff prints unchanged, so that a command copied from the page works.
func escape(line string) string {
	line = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`,
		"…", "...").Replace(line)
	if strings.HasPrefix(line, ".") {
		return `\&` + line // a leading period would start a request
	}
	return line
}
