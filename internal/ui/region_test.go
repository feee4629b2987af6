package ui

import (
	"strings"
	"testing"
)

// drawn combines the terminal area that is redrawn in place with the fake screen that displays it.
type drawn struct {
	*screen
	region
}

func newDrawn(t *testing.T, width, height int) *drawn {
	return &drawn{newScreen(t, width, height), region{color: true}}
}

// draw prints lines for the scrollback, and then draws the live rows, which are given as one string separated by "|".
func (d *drawn) draw(rows string, stays ...Row) {
	d.drawAt(rows, false, stays...)
}

func (d *drawn) drawAt(rows string, below bool, stays ...Row) {
	var list []Row
	if rows != "" {
		for text := range strings.SplitSeq(rows, "|") {
			list = append(list, Row{Text: text})
		}
	}
	if frame := d.frame(stays, list, d.width(), d.height(), below); len(frame) > 0 {
		_, _ = d.Write(frame)
	}
}

func (d *drawn) width() int  { return d.screen.width }
func (d *drawn) height() int { return d.screen.height }

func TestRegion(t *testing.T) {
	d := newDrawn(t, 20, 6)
	_, _ = d.Write([]byte("$ ap"))
	d.draw("") // Drawing no rows writes nothing to the terminal.
	_, _ = d.Write([]byte("ply\r\n"))
	d.draw("a|b|c")
	d.want("$ apply", "a", "b", "c")
	if d.y != 1 || d.x != 0 {
		t.Errorf("the cursor rests at %d, %d", d.x, d.y)
	}

	// Rows become longer, shorter, more and fewer.
	d.draw("a|longer|c|d")
	d.want("$ apply", "a", "longer", "c", "d")
	d.draw("a|b|c|d")
	d.draw("a|b")
	d.want("$ apply", "a", "b")
	n := d.writes
	d.draw("a|b")
	if d.writes != n {
		t.Error("a frame was written although nothing changed")
	}

	// Print lines for the scrollback, including one that is wider than the screen.
	d.draw("a|b", Row{"m1: FAILED", true}, Row{"a note that is longer than a row", false})
	d.want("$ apply", "m1: FAILED", "a note that is longe", "r than a row", "a", "b")
	if !d.reds["m1: FAILED"] || len(d.reds) > 10 {
		t.Errorf("red rows = %v", d.reds)
	}

	// Draw more live rows than fit below the printed lines, so that the screen scrolls.
	d.draw("a|b|c|d|e", Row{Text: "another"})
	d.want("another", "a", "b", "c", "d", "e")
	d.wantHistory("$ apply", "m1: FAILED", "a note that is longe", "r than a row")
	d.draw("a|b|c|d")
	d.draw("")
	d.want("another")
	if d.y != 1 || d.x != 0 {
		t.Errorf("in the end the cursor is at %d, %d", d.x, d.y)
	}
}

// TestRegionAtTheTop checks redrawing when the live display starts at the first row of the screen.
func TestRegionAtTheTop(t *testing.T) {
	d := newDrawn(t, 20, 4)
	d.draw("a|b|c")
	d.draw("A|b|c")
	d.draw("A|b", Row{Text: "stays"})
	d.want("stays", "A", "b")
	d.draw("")
	d.wantHistory()
	d.want("stays")
}

// TestKeys checks that key presses echoed by the terminal do not corrupt the live display.
func TestKeys(t *testing.T) {
	d := newDrawn(t, 20, 6)
	_, _ = d.Write([]byte("$ apply\r\n"))
	d.draw("|a|b|c")
	_, _ = d.Write([]byte("\r\n\r\n^C"))
	d.draw("|A|B|C")
	d.want("$ apply", "", "A", "B", "C")
}

// TestResize makes the terminal narrower, shorter, wider and taller while the live display is shown.
func TestResize(t *testing.T) {
	for _, below := range []bool{false, true} {
		d := newDrawn(t, 20, 10)
		_, _ = d.Write([]byte("$ apply\r\n"))
		d.drawAt("|twelve chars|c|fourteen chars", below)
		d.resize(8, 10)
		d.drawAt("|twelve|c|four…", below)
		d.want("$ apply", "", "twelve", "c", "four…")
		d.resize(30, 5)
		d.drawAt("|twelve chars|c|fourteen chars", below)

		// Skip this check if the cursor is below the live display, because one row has then scrolled off the screen.
		if !below {
			d.want("$ apply", "", "twelve chars", "c", "fourteen chars")
		}
		d.resize(30, 12)
		d.drawAt("|twelve chars|c|fourteen chars|d", below)
		if got := strings.Count(strings.Join(append(d.history, d.text()...), "\n"), "twelve"); got != 1 {
			t.Errorf("below %t: the row appears %d times, want once:\n%s", below, got, strings.Join(d.text(), "\n"))
		}
	}
}

// TestBelow checks that the cursor can be left below the live display, where the next program writes.
func TestBelow(t *testing.T) {
	d := newDrawn(t, 20, 5)
	_, _ = d.Write([]byte("$ apply\r\n"))
	d.draw("|a|b")
	d.drawAt("|a|b", true)
	_, _ = d.Write([]byte("$ "))
	d.want("$ apply", "", "a", "b", "$")

	d = newDrawn(t, 20, 5)
	d.draw("|a|b")
	d.drawAt("|a|c", true, Row{Text: "interrupted"})
	d.want("interrupted", "", "a", "c")
	d.drawAt("|a|d|e", true)
	_, _ = d.Write([]byte("$ "))
	d.want("", "a", "d", "e", "$")
	d.wantHistory("interrupted")

	d = newDrawn(t, 20, 5)
	d.draw("|a|b")
	_, _ = d.Write(d.leave())
	_, _ = d.Write([]byte("$ "))
	d.want("", "a", "b", "$")
}

// TestTooWide draws on a terminal that became narrower after its size was read.
func TestTooWide(t *testing.T) {
	d := newDrawn(t, 10, 5)
	_, _ = d.Write(d.frame(nil, []Row{{}, {Text: "more than ten columns"}, {Text: "b"}}, 80, 24, false))
	d.draw("|cut|b")
	d.want("", "cut", "b")
	d.wantHistory()
}

func TestNoColor(t *testing.T) {
	d := newDrawn(t, 20, 5)
	d.color = false
	d.draw("a", Row{"FAILED", true})
	d.want("FAILED", "a")
	if len(d.reds) > 0 {
		t.Errorf("red rows = %v", d.reds)
	}
}
