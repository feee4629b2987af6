package v1alpha1

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Problem is an error, a refusal or a warning about a cluster file.
type Problem struct {
	File   string `json:"file"`
	Line   int    `json:"line"`           // starts at 1
	Column int    `json:"column"`         // in characters; starts at 1
	Field  string `json:"field"`          // path, such as "hosts[2].roles[0]"
	Wrong  string `json:"wrong"`          // description of the error
	Want   string `json:"want,omitempty"` // the expected form

	ignored bool
	// A refusal is lifted by listing its risk in acceptRisks, or its variable in literalVariables. Both may be empty.
	risk     Risk
	variable string
}

// Ignored reports whether the problem is about a field that Kubernetes does not know, and ignores.
func (p Problem) Ignored() bool { return p.ignored }

// Risk returns the entry of acceptRisks that lifts a refusal, or "" if there is none.
func (p Problem) Risk() Risk { return p.risk }

// String formats the problem as "FILE:LINE:COLUMN: FIELD: WRONG; expected WANT", without control characters.
func (p Problem) String() string {
	s := fmt.Sprintf("%s:%d:%d: ", p.File, p.Line, p.Column)
	if p.Field != "" {
		s += p.Field + ": "
	}
	s += p.Wrong
	if p.Want != "" {
		s += "; expected " + p.Want
	}

	return strings.Map(func(r rune) rune { // keys and values from the file must not control the terminal
		if unicode.IsControl(r) {
			return unicode.ReplacementChar
		}
		return r
	}, s)
}

// InvalidError lists all problems in a cluster file, in line order.
type InvalidError struct{ Problems []Problem }

func (e InvalidError) Error() string {
	lines := make([]string, len(e.Problems))
	for i, p := range e.Problems {
		lines[i] = p.String()
	}
	return strings.Join(lines, "\n")
}

// sortProblems sorts problems by position and removes duplicates.
func sortProblems(list []Problem) []Problem {
	slices.SortStableFunc(list, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column), cmp.Compare(a.Field, b.Field))
	})
	return slices.Compact(list)
}
