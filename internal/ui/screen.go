package ui

import (
	"io"
	"os"

	"golang.org/x/term"

	"github.com/kubewright/kubewright/internal/base/redact"
)

// Screen is a terminal to draw on. Its writer hides secrets but passes control characters, so the text of hosts must
// pass redact.Printable first.
type Screen struct {
	io.Writer
	descriptor int
}

// ScreenOf returns the terminal to which w writes, and reports whether there is one.
func ScreenOf(w io.Writer) (Screen, bool) {
	file, isFile := redact.Verbatim(w).(*os.File)
	if !isFile || !term.IsTerminal(int(file.Fd())) {
		return Screen{}, false
	}
	return Screen{Writer: redact.Interactive(w), descriptor: int(file.Fd())}, true
}

// Size returns the current numbers of columns and rows. A serial console reports none, and gets the traditional size.
func (s Screen) Size() (width, height int) {
	width, height, err := term.GetSize(s.descriptor)
	if err != nil || width < 1 || height < 1 {
		return 80, 24
	}
	return width, height
}
