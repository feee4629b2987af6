package reboot

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"unicode"

	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// maxOutput is the size in bytes at which a command is stopped, before its output fills the disk.
	maxOutput = 16 << 20
	// maxShown is the number of lines that are shown while the command runs, and maxLast the number in an error.
	maxShown = 500
	maxLast  = 10
	// maxLine is the number of characters that are shown of a line.
	maxLine = 300
)

var errTooMuchOutput = errors.New("the command was stopped because it printed more than 16 MiB; redirect its output")

// output follows the file with a command's output.
type output struct {
	offset int64 // number of bytes read
	lines  int   // number of lines read, without empty ones
	last   []string
}

// report sends the new lines as one progress message. It includes an unterminated line only if the command has
// finished.
func (o *output) report(env *resource.Env, finished bool) error {
	text, err := o.unread(env)
	if err != nil {
		return err
	}
	if !finished {
		text = text[:bytes.LastIndexByte(text, '\n')+1]
	}
	o.offset += int64(len(text))
	if shown := o.add(string(text)); len(shown) > 0 {
		env.ReportProgress(strings.Join(shown, "\n"))
	}
	return nil
}

// unread returns the output after o.offset, or errTooMuchOutput if the file has grown beyond maxOutput.
func (o *output) unread(env *resource.Env) ([]byte, error) {
	info, err := env.Files.Stat(outputFile)
	switch {
	case err != nil || info.Size <= o.offset:
		return nil, err
	case info.Size > maxOutput:
		return nil, errTooMuchOutput
	}

	f, err := env.Files.Open(outputFile)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()

	if _, err := io.CopyN(io.Discard, f, o.offset); err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(f, maxOutput))
}

// add records the lines of a text, and returns those to show.
func (o *output) add(text string) (shown []string) {
	for line := range strings.Lines(text) {
		line = strings.TrimRightFunc(line, unicode.IsSpace)
		line = line[strings.LastIndexByte(line, '\r')+1:] // progress bars redraw their line
		if line == "" {
			continue
		}
		excess := max(0, len(o.last)+1-maxLast) // only the last maxLast lines are kept
		o.last = append(o.last[excess:], line)
		o.lines++
		if o.lines <= maxShown {
			shown = append(shown, display(line))
		} else if o.lines == maxShown+1 {
			shown = append(shown, "(further output is only in "+outputFile+")")
		}
	}
	return shown
}

// summary returns the last lines, to be appended to an error.
func (o *output) summary() string {
	if len(o.last) == 0 {
		return ""
	}
	text := ". The end of " + outputFile + ":"
	for _, line := range o.last {
		text += "\n    " + display(line)
	}
	return text
}

// display returns a line without secrets and control characters.
func display(line string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, cut(strings.TrimSuffix(resource.Mask(line), "\n")))
}

// cut shortens a line to maxLine characters.
func cut(line string) string {
	if runes := []rune(line); len(runes) > maxLine {
		return string(runes[:maxLine-1]) + "…"
	}
	return line
}
