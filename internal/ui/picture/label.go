package picture

import (
	"fmt"
	"math"
	"slices"
)

// label is a text in the chart.
type label struct {
	Text string
	// Outside places the label to the right of its bar. Otherwise it is inside the bar, which may truncate it.
	Outside bool
	// Class is the CSS class for the minimum chart width at which the label is shown. It is empty if the label never
	// fits.
	Class string
}

// labelWidths lists the chart widths, in pixels, at which more labels appear. The page has a CSS rule for each.
var labelWidths = []int{300, 400, 500, 600, 700, 800, 900, 1000, 1200, 1400, 1700, 2000, 2500, 3000, 4500, 7000, 12000}

// noRoom is a sentinel chart width which means that a label does not fit at any width.
const noRoom = math.MaxInt

// requiredWidth returns the smallest chart width in labelWidths at which the given fraction of the chart has at least
// the given number of pixels. It returns noRoom if no width is enough.
func requiredWidth(pixels, share float64) int {
	if i := slices.IndexFunc(labelWidths, func(w int) bool { return pixels <= share*float64(w) }); i >= 0 {
		return labelWidths[i]
	}
	return noRoom
}

func widthClass(width int) string {
	if width == noRoom {
		return ""
	}
	return fmt.Sprintf("w%d", width)
}

// textWidth estimates the width of a text in pixels, assuming a wide font and including padding.
func textWidth(text string) float64 { return 6.2*float64(len([]rune(text))) + 10 }

// place positions a bar's label inside the bar or to its right. The parameters "within" and "right" are the bar's width
// and the free space after it, as fractions of the chart. "least" is the number of label pixels that must be visible
// inside the bar, and "taken" is the number of pixels that another label uses to the right.
func place(text string, least, within, right, taken float64) label {
	in := requiredWidth(textWidth(text), within)
	out := requiredWidth(textWidth(text)+taken, right)
	if out < in {
		return label{Text: text, Outside: true, Class: widthClass(out)}
	}
	return label{Text: text, Class: widthClass(requiredWidth(min(textWidth(text), least), within))}
}
