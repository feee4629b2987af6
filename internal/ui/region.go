package ui

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// Row is one row of terminal output.
type Row struct {
	Text string
	// Red highlights the row as a problem.
	Red bool
}

// Control sequences from ECMA-48 and DEC terminals. The sequences beginFrame and endFrame request synchronized output;
// terminals without that feature ignore them.
const (
	clearBelow = "\x1b[J"
	clearRight = "\x1b[K"
	upRows     = "\x1b[%dA"
	redColor   = "\x1b[31m"
	noColor    = "\x1b[0m"
	saveCursor = "\x1b7"
	goToSaved  = "\x1b8"
	hideCursor = "\x1b[?25l"
	showCursor = "\x1b[?25h"
	noWrap     = "\x1b[?7l"
	wrap       = "\x1b[?7h"
	beginFrame = "\x1b[?2026h"
	endFrame   = "\x1b[?2026l"
)

// region is the block of rows at the bottom of the terminal that is redrawn in place. It returns the bytes to write and
// does no I/O itself.
//
// Between frames, the cursor rests on the first row. The region therefore need not track how the terminal rewraps lines
// on a resize: it starts at the cursor, and nothing else is below it.
type region struct {
	color         bool
	rows          []Row // the rows of the last frame
	width, height int   // the terminal's size at the last frame
	below         bool  // whether the cursor was left below the rows
}

// frame returns the bytes that print new permanent lines and then redraw the live rows below them, or nil if nothing
// changed. The live rows must be narrower and fewer than the terminal's; permanent lines may have any length. If below
// is set, the cursor is left below the live rows, where the next program would write if this program is killed.
func (r *region) frame(permanent, rows []Row, width, height int, below bool) []byte {
	resized := width != r.width || height != r.height
	unchanged := !resized && len(permanent) == 0 && below == r.below && slices.Equal(rows, r.rows)
	nothingToDrawOrErase := len(permanent)+len(rows)+len(r.rows) == 0
	if unchanged || nothingToDrawOrErase {
		return nil
	}

	var b bytes.Buffer
	b.WriteString(beginFrame + hideCursor)
	// Move the cursor to the first row of the previous frame.
	old := r.rows
	switch {
	case len(old) == 0: // there is no previous frame
	case r.below:
		fmt.Fprintf(&b, upRows, r.wrappedHeight(width))
	case !resized: // after a resize, the saved position is unreliable, and the cursor has moved with the first row
		b.WriteString(goToSaved) // key presses may have moved the cursor
	}

	b.WriteString("\r")
	redrawAll := resized || len(permanent) > 0 || len(old) == 0 || len(rows) == 0
	if redrawAll {
		// Clear after a space, because tmux copies the screen to its history when it is cleared from the top left
		// corner.
		b.WriteString(" " + clearBelow + "\r")
		old = nil
	}

	for _, row := range permanent {
		r.write(&b, row)
		b.WriteString("\r\n")
	}

	b.WriteString(noWrap)
	r.redraw(&b, old, rows)
	b.WriteString(wrap)

	// The cursor is on the last row. Move it below that row, or back to the first.
	switch {
	case len(rows) > 0 && below:
		b.WriteString("\r\n")
	case len(rows) > 1:
		fmt.Fprintf(&b, upRows, len(rows)-1)
	}

	b.WriteString("\r" + saveCursor + showCursor + endFrame)
	r.rows = slices.Clone(rows)
	r.width = width
	r.height = height
	r.below = below && len(rows) > 0
	return b.Bytes()
}

// redraw writes rows over the old ones, and skips those that have not changed. It always writes the last row, in order
// to clear the screen below it.
func (r *region) redraw(b *bytes.Buffer, old, rows []Row) {
	for i, row := range rows {
		if i > 0 {
			b.WriteString("\r\n")
		}
		last := i == len(rows)-1
		if i < len(old) && old[i] == row && !last {
			continue
		}

		r.write(b, row)
		if last {
			b.WriteString(clearBelow)
		} else {
			b.WriteString(clearRight)
		}
	}
}

// leave returns the bytes that move the cursor below the live display, which stays on screen.
func (r *region) leave() []byte {
	if len(r.rows) == 0 || r.below {
		return nil
	}
	down := strings.Repeat("\n", len(r.rows))
	r.rows = nil
	return []byte(goToSaved + down + "\r")
}

func (r *region) write(b *bytes.Buffer, row Row) {
	text := strings.ReplaceAll(row.Text, "\n", "\r\n")
	if row.Red && r.color {
		text = redColor + text + noColor
	}
	b.WriteString(text)
}

// wrappedHeight returns the number of rows that the last frame occupies after a resize to the given width. Most
// terminals rewrap lines that are too wide.
func (r *region) wrappedHeight(width int) int {
	n := 0
	for _, row := range r.rows {
		n += max(1, (columns(row.Text)+width-1)/max(1, width))
	}
	return n
}
