package resource

import (
	"fmt"
	"strings"
)

// YesNo formats a boolean for observed values and for display.
func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// Presence formats a value that may be absent or empty, such as that of a label.
func Presence(value string, exists bool) string {
	switch {
	case !exists:
		return "absent"
	case value == "":
		return "present"
	}
	return value
}

// Plural returns one if n is 1, and otherwise many.
func Plural(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// SomeOf joins the first few names and adds the number of omitted names.
func SomeOf(names []string) string {
	const most = 5
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
