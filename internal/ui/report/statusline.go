package report

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/ui"
)

// quietTime is the interval between progress lines when the output is not a terminal.
const quietTime = 15 * time.Second

// StatusLine shows the progress of a long operation. On a terminal, it redraws a single line; otherwise, it prints a
// line every quietTime. It updates in the background until its End method is called.
type StatusLine struct {
	w     io.Writer
	width int // terminal width in columns; 0 if w is not a terminal

	mu sync.Mutex
	// text returns the current progress message. It is nil while there is no progress to show.
	text    func() string
	drawn   string    // the text currently on the terminal
	printed time.Time // when the last line was printed
	stop    chan struct{}
	stopped sync.WaitGroup
}

// NewStatusLine returns a line on w that shows the progress of a long operation. A goroutine redraws it until End is
// called. Its width stays zero if w is not a terminal.
func NewStatusLine(w io.Writer) *StatusLine {
	s := &StatusLine{w: w, stop: make(chan struct{})}
	if screen, isTerminal := ui.ScreenOf(w); isTerminal {
		s.w = screen
		s.width, _ = screen.Size()
	}

	s.stopped.Go(func() {
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-s.stop:
				return
			case <-tick.C:
				s.mu.Lock()
				s.draw()
				s.mu.Unlock()
			}
		}
	})
	return s
}

// Set sets the function that returns the current progress text.
func (s *StatusLine) Set(text func() string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text = text
}

// print clears the progress text and prints a permanent line.
func (s *StatusLine) print(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clear()
	s.text = nil
	s.printed = time.Now()
	fmt.Fprintln(s.w, redact.Printable(line))
}

// End stops drawing and leaves the terminal at the start of a line.
func (s *StatusLine) End() {
	close(s.stop)
	s.stopped.Wait()
	s.clear()
}

func (s *StatusLine) clear() {
	if s.width > 0 {
		s.drawn = ""
		fmt.Fprint(s.w, "\r\x1b[K")
	}
}

// draw shows the current progress text: on a terminal by redrawing the line if it has changed, and otherwise by
// printing a line every quietTime. The caller must hold s.mu.
func (s *StatusLine) draw() {
	switch {
	case s.text == nil: // there is no progress to show
	case s.width > 0: // a terminal
		runes := []rune(redact.Printable(s.text()))
		line := string(runes[:min(len(runes), s.width-1)]) // leave the last column free, so the line does not wrap
		if line != s.drawn {
			s.drawn = line
			fmt.Fprintf(s.w, "\r\x1b[K%s", line) // return to the first column, and erase the old line
		}
	case s.printed.IsZero():
		s.printed = time.Now() // Only start the clock, so that operations shorter than quietTime print nothing.
	case time.Since(s.printed) >= quietTime:
		s.printed = time.Now()
		fmt.Fprintln(s.w, s.text())
	}
}
