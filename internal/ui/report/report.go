// Package report renders the results of commands, such as statuses, plans, backups and bundles. It has one file for
// each subject. Its functions take a writer and data, and know nothing about flags or connections to hosts.
package report

import (
	"bytes"
	"encoding/json"
	"io"

	"github.com/kubewright/kubewright/internal/ui"
)

// Fitted returns a callback that renders a result with its messages wrapped for a terminal; see ui.Fit.
func Fitted[T any](terminal io.Writer, render func(io.Writer, T) error, result T) func(io.Writer) error {
	return func(out io.Writer) error {
		var text bytes.Buffer
		err := render(&text, result)
		if err == nil {
			_, err = io.WriteString(out, ui.Fit(terminal, text.String()))
		}
		return err
	}
}

// JSON prints a value as indented JSON.
func JSON(w io.Writer, value any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(value)
}
