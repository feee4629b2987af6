package redact

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"syscall"
)

// Writer passes text through a Filter. It holds back an incomplete line, because the rest of a secret or of a character
// may follow in the next write. It is safe for concurrent use.
type Writer struct {
	filter *Filter
	out    io.Writer

	mu         sync.Mutex
	incomplete []byte
	key        openKey
}

// Writer returns a writer that filters what it writes to out. The caller must call Flush at the end.
func (f *Filter) Writer(out io.Writer) *Writer { return &Writer{filter: f, out: out} }

func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	complete := bytes.LastIndexByte(p, '\n') + 1
	if complete > 0 {
		w.incomplete = append(w.incomplete, p[:complete]...)
		if err := w.writeHeldText(); err != nil {
			return 0, err
		}
	}
	w.incomplete = append(w.incomplete, p[complete:]...)
	return len(p), nil
}

// Flush writes the incomplete line, if there is one.
func (w *Writer) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.incomplete) == 0 {
		return nil
	}
	return w.writeHeldText()
}

func (w *Writer) writeHeldText() error {
	text := string(w.incomplete)
	w.incomplete = nil

	text, w.key = w.filter.hide(text, w.key)
	_, err := io.WriteString(w.out, Printable(text))
	if errors.Is(err, syscall.EPIPE) { // only a command that must outlive its reader survives the SIGPIPE
		return nil
	}
	return err
}

// Verbatim returns the stream behind a Writer, and any other writer as it is. Use it only for what the user asked for
// byte for byte: a credential, a file, or the output of the user's own command.
func Verbatim(w io.Writer) io.Writer {
	if filtered, ok := w.(*Writer); ok {
		return filtered.out
	}
	return w
}

// Interactive returns a writer for prompts and for drawing on a terminal. It hides secrets as w does, but passes
// control characters, and does not wait for the end of a line.
func Interactive(w io.Writer) io.Writer {
	if filtered, ok := w.(*Writer); ok {
		return interactiveWriter{filter: filtered.filter, out: filtered.out}
	}
	return w
}

type interactiveWriter struct {
	filter *Filter
	out    io.Writer
}

func (w interactiveWriter) Write(p []byte) (int, error) {
	text, _ := w.filter.hide(string(p), outsideKey)
	if _, err := io.WriteString(w.out, text); err != nil {
		return 0, err
	}
	return len(p), nil
}
