package main

// Shown holds the options for a terminal screenshot: its title, its size and the moment to capture.
type Shown struct {
	// Title is the command line shown above the output.
	Title string
	// Width and Height are the terminal's size in columns and rows. Both must be at least 1.
	Width, Height int
	// Lines is the maximum number of lines to draw; further lines are only counted. Zero means no limit.
	Lines int
	// Frame selects a moment in the output of a program that redraws the screen, as a fraction of all frames between 0
	// and 1. Zero selects the final screen with its whole scrollback.
	Frame float64
}

// Draw returns an SVG screenshot of a terminal that received the given output.
func Draw(written []byte, s Shown) []byte {
	lines := play(written, s)
	more := 0
	if s.Lines > 0 && len(lines) > s.Lines {
		more = len(lines) - s.Lines
		lines = lines[:s.Lines]
	}
	return svg(lines, more, s)
}
