package ui

import (
	"io"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// frameTime is the minimum interval between redraws, and the delay until a resize is noticed.
const frameTime = 100 * time.Millisecond

// terminal is the View that draws a live progress display below the lines that stay in the scrollback. Events only
// update the display's state. A separate goroutine draws each frame with a single write, so senders of events do not
// wait for the terminal.
type terminal struct {
	w    io.Writer
	size func() (width, height int)

	drawing sync.Mutex // This mutex is held while a frame is drawn.
	region  region

	// mu guards the fields below. It is never held during a write, because a terminal can block.
	mu      sync.Mutex
	board   *board
	causes  heldCauses
	details heldDetails
	content Content // content replaces the run's progress in the live display, unless it is nil.
	// newScrollback holds the lines to print into the scrollback before the next frame.
	newScrollback []Row
	changed       bool
	// lastFrameSecond is the Unix time of the last frame. Elapsed times are redrawn every second.
	lastFrameSecond int64
	paused          bool
	closed          bool

	stop    chan struct{}
	stopped sync.WaitGroup
}

// newTerminal returns a terminal View that redraws itself in the background until Close. The function size returns the
// terminal's current width and height.
func newTerminal(w io.Writer, color bool, size func() (int, int)) *terminal {
	t := &terminal{w: w, size: size, region: region{color: color}, board: newBoard(), stop: make(chan struct{})}
	t.stopped.Go(func() {
		tick := time.NewTicker(frameTime)
		defer tick.Stop()
		for {
			select {
			case <-t.stop:
				return
			case <-tick.C:
				t.draw()
			}
		}
	})
	return t
}

// Event updates the scrollback and the live display from an event. The next frame shows the result.
func (t *terminal) Event(v event.Event) {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		return
	}

	t.addToScrollback(t.causes.filter(v))
	if v, shown := t.details.filter(v); shown {
		t.board.event(v)
	}
	t.mu.Unlock()
	if v.Kind == event.RunDone {
		t.draw() // clear the live display before the caller prints anything else
	}
}

// addToScrollback queues the lines of events for printing with the next frame. The caller must hold t.mu.
func (t *terminal) addToScrollback(events []event.Event) {
	for _, v := range events {
		t.newScrollback = append(t.newScrollback, permanentRows(v)...)
	}
	t.changed = true
}

func (t *terminal) Plan(p *plan.Plan) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.addToScrollback(t.causes.plan(p))
}

func (t *terminal) Waits(list []run.Wait) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.board.waits(list)
	t.changed = true
}

func (t *terminal) Show(c Content) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.content = c
	t.changed = true
}

// draw prints the new scrollback lines and redraws the live display below them, if anything has changed.
func (t *terminal) draw() {
	t.drawing.Lock()
	defer t.drawing.Unlock()

	now := time.Now()
	width, height := t.size()
	t.mu.Lock()
	sameSize := width == t.region.width && height == t.region.height
	upToDate := !t.changed && now.Unix() == t.lastFrameSecond && sameSize // elapsed times change every second
	if t.paused || t.closed || upToDate {
		t.mu.Unlock()
		return
	}

	t.changed = false
	t.lastFrameSecond = now.Unix()
	for _, v := range t.details.due(now) { // the held messages of waits that have lasted long enough
		t.board.event(v)
	}

	content := t.board.rows
	if t.content != nil {
		content = t.content
	}
	rows := content(now, width, height)
	// After an interrupt, the program may be killed at any time. The shell's prompt must then appear below the display.
	cursorBelow := t.board.interrupted
	scrollback := t.newScrollback
	t.newScrollback = nil
	t.mu.Unlock()
	t.write(t.region.frame(wrapRows(scrollback, width), rows, width, height, cursorBelow))
}

func wrapRows(rows []Row, width int) []Row {
	return lists.Map(rows, func(r Row) Row { return Row{WrapMessages(r.Text, width), r.Red} })
}

// write writes a frame. It ignores errors, because a broken terminal is no reason to stop the run.
func (t *terminal) write(frame []byte) {
	if len(frame) > 0 {
		_, _ = t.w.Write(frame)
	}
}

// clear erases the live display and leaves only the lines meant for the scrollback, such as failures.
func (t *terminal) clear() {
	width, height := t.size()
	t.mu.Lock()
	stays := t.newScrollback
	t.newScrollback = nil
	t.mu.Unlock()
	t.write(t.region.frame(wrapRows(stays, width), nil, width, height, false))
}

func (t *terminal) Pause() {
	t.drawing.Lock()
	defer t.drawing.Unlock()
	t.mu.Lock()
	t.paused = true
	t.mu.Unlock()
	t.clear()
}

func (t *terminal) Resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.paused = false
	t.changed = true
}

// Close stops drawing and erases the live display, unless Show has replaced its content. Calling it again has no
// effect.
func (t *terminal) Close() {
	t.mu.Lock()
	alreadyClosed := t.closed
	showsContent := t.content != nil && !t.paused
	t.mu.Unlock()
	if alreadyClosed {
		return
	}

	close(t.stop)
	t.stopped.Wait()
	t.drawing.Lock()
	defer t.drawing.Unlock()

	t.mu.Lock()
	t.closed = true
	t.addToScrollback(t.causes.release(noFinalError))
	t.mu.Unlock()
	if showsContent {
		// Leave the output of a command such as "status --watch" on screen, because the user asked for it.
		t.write(t.region.leave())
		return
	}
	t.clear()
}
