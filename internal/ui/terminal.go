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
	stays   []Row   // stays holds the lines to print into the scrollback before the next frame.
	changed bool
	second  int64 // Unix time of the last frame; elapsed times are redrawn every second
	paused  bool
	closed  bool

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

	t.keep(t.causes.filter(v))
	if v, shown := t.details.filter(v); shown {
		t.board.event(v)
	}
	t.mu.Unlock()
	if v.Kind == event.RunDone {
		t.draw() // clear the live display before the caller prints anything else
	}
}

// keep adds events to the scrollback. The caller must hold t.mu.
func (t *terminal) keep(events []event.Event) {
	for _, v := range events {
		t.stays = append(t.stays, permanentRows(t.causes.steps, v)...)
	}
	t.changed = true
}

func (t *terminal) Plan(p *plan.Plan) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keep(t.causes.plan(p))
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

// draw draws a frame if anything has changed.
func (t *terminal) draw() {
	t.drawing.Lock()
	defer t.drawing.Unlock()

	now := time.Now()
	width, height := t.size()
	t.mu.Lock()
	sameSize := width == t.region.width && height == t.region.height
	upToDate := !t.changed && now.Unix() == t.second && sameSize // elapsed times change every second
	if t.paused || t.closed || upToDate {
		t.mu.Unlock()
		return
	}

	t.changed = false
	t.second = now.Unix()
	for _, v := range t.details.due(now) {
		t.board.event(v)
	}

	content := t.board.rows
	if t.content != nil {
		content = t.content
	}
	rows := content(now, width, height)
	cursorBelow := t.board.interrupted // the program may be killed next
	scrollback := t.stays
	t.stays = nil
	t.mu.Unlock()
	t.write(t.region.frame(wrapRows(scrollback, width), rows, width, height, cursorBelow))
}

func wrapRows(rows []Row, width int) []Row {
	return lists.Map(rows, func(r Row) Row { return Row{wrapMessages(r.Text, width), r.Red} })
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
	stays := t.stays
	t.stays = nil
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
	t.keep(t.causes.release(""))
	t.mu.Unlock()
	if showsContent {
		// Leave the output of a command such as "status --watch" on screen, because the user asked for it.
		t.write(t.region.leave())
		return
	}
	t.clear()
}
