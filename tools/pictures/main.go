// Command pictures reads terminal output from standard input and writes an SVG screenshot of it to standard output. The
// screenshot is readable on light and dark pages. "make pictures" runs this command through pictures.sh.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
)

func main() {
	var s Shown
	flag.StringVar(&s.Title, "title", "", "command line to show above the output")
	flag.IntVar(&s.Width, "width", 100, "terminal width in columns")
	flag.IntVar(&s.Height, "height", 40, "terminal height in rows")
	flag.IntVar(&s.Lines, "lines", 0, "maximum number of lines to draw (0 means all)")
	flag.Float64Var(&s.Frame, "frame", 0,
		"draw the screen after this fraction of all frames, from 0 to 1 (0 means the final screen with its scrollback)")
	flag.Parse()
	if flag.NArg() > 0 || s.Width < 1 || s.Height < 1 || s.Lines < 0 || s.Frame < 0 || s.Frame > 1 {
		flag.Usage()
		os.Exit(2)
	}

	written, err := io.ReadAll(os.Stdin)
	if err == nil && len(written) == 0 {
		err = fmt.Errorf("standard input is empty")
	}
	if err == nil {
		_, err = os.Stdout.Write(Draw(written, s))
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "pictures: %v\n", err)
		os.Exit(1)
	}
}
