package condition

import (
	"regexp"
	"slices"
)

// Crash identifies one exit of a service that its supervisor restarts. The zero value means that there was none, or
// that the service may only have given up on a peer.
type Crash struct {
	// Attempt tells the crashes of one service apart. The first is 1.
	Attempt int `json:"attempt"`
	// Code is the exit code.
	Code int `json:"code"`
	// Error is the last error that the service logged, without the numbers that differ from one attempt to the next.
	Error string `json:"error,omitempty"`
	// Booting is true if the host had not finished booting when the crash was observed.
	Booting bool `json:"booting,omitempty"`
}

// numbers matches times, process IDs, ports and addresses in memory.
var numbers = regexp.MustCompile(`0x[0-9a-f]+|\d+`)

// NewCrash returns the crash of a service that has logged the given errors.
func NewCrash(attempt, code int, log []string) Crash {
	if slices.ContainsFunc(log, peerErrors.MatchString) {
		return Crash{}
	}
	crash := Crash{Attempt: attempt, Code: code}
	if len(log) > 0 {
		crash.Error = numbers.ReplaceAllString(log[len(log)-1], "")
	}
	return crash
}

// Resembles reports whether two crashes have the same exit code and error.
func (c Crash) Resembles(other Crash) bool { return c.Code == other.Code && c.Error == other.Error }
