package resource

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
