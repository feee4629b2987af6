package main

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/charmbracelet/x/ansi"
)

// style is the appearance of a character.
type style struct {
	color       string // color is empty for the terminal's default color.
	bold, faint bool
}

// cell is one column of a row: a character and its combining marks. A wide character is followed by an empty cell.
type cell struct {
	text  string
	style style
}

// screen is a minimal terminal emulator, sufficient for programs that print lines and redraw some of them.
type screen struct {
	width, height int
	history       [][]cell // rows that scrolled off the top
	rows          [][]cell
	x, y          int
	savedX        int
	savedY        int
	nowrap        bool
	style         style
	frames        int // number of frames drawn so far
	stopAt        int // stopAt is the number of frames after which playback stops, or 0 to play all output.
}

// endFrame is the control sequence that ends a frame.
const endFrame = "\x1b[?2026l"

// play feeds output to an emulated terminal, and returns either the final screen with its scrollback or the screen at
// the selected frame. It drops trailing empty lines.
func play(written []byte, shown Shown) [][]cell {
	text := strings.ToValidUTF8(string(written), "\ufffd")
	terminal := &screen{width: max(1, shown.Width), height: max(1, shown.Height)}
	terminal.rows = make([][]cell, terminal.height)
	if shown.Frame > 0 {
		// shown.Frame is a fraction of all frames, from 0 to 1.
		frameCount := strings.Count(text, endFrame)
		terminal.stopAt = max(1, int(math.Ceil(shown.Frame*float64(frameCount))))
	}
	for text != "" && (terminal.stopAt == 0 || terminal.frames < terminal.stopAt) {
		text = text[terminal.consume(text):]
	}

	lines := slices.Concat(terminal.history, terminal.rows)
	if shown.Frame > 0 {
		lines = terminal.rows
	}
	for i := range lines {
		lines[i] = trimmed(lines[i])
	}

	for len(lines) > 0 && len(lines[len(lines)-1]) == 0 {
		lines = lines[:len(lines)-1]
	}
	return lines
}

func trimmed(row []cell) []cell {
	for len(row) > 0 && row[len(row)-1].text == " " {
		row = row[:len(row)-1]
	}
	return row
}

// consume processes the first character or control sequence in text, and returns its length in bytes.
func (s *screen) consume(text string) int {
	switch text[0] {
	case '\x1b':
		return s.escape(text)
	case '\r':
		s.x = 0
	case '\n':
		s.down()
	case '\b':
		s.x = max(0, s.x-1)
	case '\t':
		s.x = min(s.width-1, s.x/8*8+8) // the next tab stop
	default:
		r, n := utf8.DecodeRuneInString(text)
		if r >= ' ' && r != 0x7f { // ignore other control characters
			s.put(r)
		}
		return n
	}
	return 1
}

// put writes a character at the cursor and advances the cursor. At the right edge, it wraps to the next row or, if
// wrapping is off, overwrites the last column.
func (s *screen) put(r rune) {
	columns := ansi.StringWidth(string(r))
	if columns == 0 { // a combining mark joins the previous cell
		if row := s.rows[s.y]; s.x > 0 && s.x <= len(row) {
			row[s.x-1].text += string(r)
		}
		return
	}

	if s.x+columns > s.width {
		if s.nowrap {
			s.x = max(0, s.width-columns)
		} else {
			s.x = 0
			s.down()
		}
	}

	row := s.rows[s.y]
	for len(row) < s.x+columns {
		row = append(row, cell{text: " "})
	}

	row[s.x] = cell{text: string(r), style: s.style}
	if columns == 2 {
		row[s.x+1] = cell{style: s.style} // the second column of a wide character
	}
	s.rows[s.y] = row
	s.x += columns
}

func (s *screen) down() {
	if s.y < s.height-1 {
		s.y++
		return
	}
	s.history = append(s.history, s.rows[0])
	s.rows = append(s.rows[1:], nil)
}

// escape processes a control sequence and returns its length in bytes. It skips unknown sequences.
func (s *screen) escape(text string) int {
	switch {
	case strings.HasPrefix(text, "\x1b["): // A CSI sequence ends with a byte from 0x40 to 0x7e, its command.
		end := 2
		for end < len(text) && (text[end] < 0x40 || text[end] > 0x7e) {
			end++
		}
		if end == len(text) { // the sequence is incomplete
			return end
		}
		s.control(text[2:end], text[end])
		return end + 1

	case strings.HasPrefix(text, "\x1b]"): // Skip a sequence that sets the window title; it ends with BEL or ST.
		title, afterBell, hasBell := strings.Cut(text[2:], "\a")
		if beforeEscape, _, hasEscape := strings.Cut(title, "\x1b"); hasEscape {
			return 2 + len(beforeEscape) // ST starts with an escape character, and is skipped as the next sequence
		}
		if !hasBell { // the sequence is incomplete
			return len(text)
		}
		return len(text) - len(afterBell)

	case strings.HasPrefix(text, "\x1b7"): // save the cursor
		s.savedX = s.x
		s.savedY = s.y

	case strings.HasPrefix(text, "\x1b8"): // restore the cursor
		s.x = s.savedX
		s.y = s.savedY
	}
	return min(2, len(text))
}

// control executes the CSI sequence "ESC [ arguments command". It ignores unknown commands and arguments that are not
// numbers.
func (s *screen) control(arguments string, command byte) {
	var params []int
	for _, a := range strings.FieldsFunc(arguments, func(r rune) bool { return r == ';' || r == '?' }) {
		i, err := strconv.Atoi(a)
		if err != nil {
			return
		}
		params = append(params, i)
	}

	first := 0
	steps := 1 // a distance, or a position that is counted from 1
	if len(params) > 0 {
		first = params[0]
		steps = max(1, params[0])
	}

	switch command {
	case 'm': // colors and attributes
		s.setStyle(params)
	case 'A': // cursor up
		s.y = max(0, s.y-steps)
	case 'B': // cursor down
		s.y = min(s.height-1, s.y+steps)
	case 'C': // cursor right
		s.x = min(s.width-1, s.x+steps)
	case 'D': // cursor left
		s.x = max(0, s.x-steps)
	case 'G': // cursor to a column
		s.x = min(s.width, steps) - 1
	case 'H': // cursor to a row and column
		s.x = 0
		s.y = min(s.height, steps) - 1
		if len(params) > 1 {
			s.x = min(s.width, max(1, params[1])) - 1
		}
	case 'J', 'K': // erase
		s.clear(command, first)
	case 'h', 'l': // set or reset a mode
		switch first {
		case 7: // automatic wrapping
			s.nowrap = command == 'l'
		case 2026: // synchronized output, whose reset ends a frame
			if command == 'l' {
				s.frames++
			}
		}
	}
}

// clear erases the row (command K) or the screen (J): from the cursor (extent 0), up to the cursor (1), or all (2).
func (s *screen) clear(command byte, extent int) {
	row := s.rows[s.y]
	switch extent {
	case 0:
		s.rows[s.y] = row[:min(len(row), s.x)]
	case 1:
		for x := range min(len(row), s.x+1) {
			row[x] = cell{text: " "}
		}
	default:
		s.rows[s.y] = nil
	}

	for y := range s.rows {
		inExtent := (extent == 0 && y > s.y) || (extent == 1 && y < s.y) || extent == 2
		if command == 'J' && inExtent {
			s.rows[y] = nil
		}
	}
}

// colors lists the ECMA-48 colors in the order of their codes, which start at 30, or at 90 for the bright variants.
var colors = [...]string{"black", "red", "green", "yellow", "blue", "magenta", "cyan", "white"}

// setStyle applies the parameters of an SGR sequence. It ignores backgrounds, and indexed and RGB colors.
func (s *screen) setStyle(params []int) {
	if len(params) == 0 {
		s.style = style{}
	}

	for i := 0; i < len(params); i++ {
		switch code := params[i]; {
		case code == 0: // reset
			s.style = style{}
		case code == 1:
			s.style.bold = true
		case code == 2:
			s.style.faint = true
		case code == 22:
			s.style.bold = false
			s.style.faint = false
		case code == 39: // the default color
			s.style.color = ""
		case code >= 30 && code <= 37:
			s.style.color = colors[code-30]
		case code >= 90 && code <= 97:
			s.style.color = colors[code-90]
		case code == 38 || code == 48: // skip the parameters of an extended color
			if i+1 < len(params) && params[i+1] == 2 {
				i += 4 // "2;RED;GREEN;BLUE"
			} else {
				i += 2 // "5;INDEX"
			}
		}
	}
}
