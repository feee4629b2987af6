package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// warningLog collects the warnings of a command for its JSON output. It is safe for concurrent use.
type warningLog struct {
	stderr io.Writer

	mu   sync.Mutex
	list []plan.Finding
}

type warningLogKey struct{}

// warningsOf returns the log of a running command. The first call creates it.
func warningsOf(c *cobra.Command) *warningLog {
	log, found := c.Context().Value(warningLogKey{}).(*warningLog)
	if !found {
		log = &warningLog{stderr: c.ErrOrStderr()}
		c.SetContext(context.WithValue(c.Context(), warningLogKey{}, log))
	}
	return log
}

// warn prints a warning to standard error, and adds it to the log. While a session is open, emit an event instead.
func (l *warningLog) warn(message string) {
	fmt.Fprintln(l.stderr, "Warning:", message)
	l.add(plan.Finding{Message: message})
}

// partialFailure is like warn, for a part of the command that failed.
func (l *warningLog) partialFailure(what, why string) {
	fmt.Fprintf(l.stderr, "%s: %s\n", what, why)
	l.add(plan.Finding{Message: what + ": " + why})
}

func (l *warningLog) add(warnings ...plan.Finding) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(l.list, warnings...)
}

func (l *warningLog) all() []plan.Finding {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.list)
}

const withWarningsFlag = "with-warnings"

// addWithWarnings adds --with-warnings to a command whose JSON output is an array, and returns the command. An array
// has no place for warnings, and scripts depend on its shape, so the object around it is optional.
func addWithWarnings(c *cobra.Command) *cobra.Command {
	c.Flags().Bool(withWarningsFlag, false, "with --output json: print an object with items and warnings, not a list")
	return c
}

// printJSON prints the result of a command. If the result is an object and the command had warnings, they follow in the
// field "warnings". Any other result, such as a list, has no room for that field. If the user passes the flag named by
// withWarningsFlag, such a result is wrapped in an object with the fields "items" and "warnings".
func printJSON(c *cobra.Command, result any) error {
	encoded, err := json.Marshal(result)
	if err != nil {
		return err
	}
	isObject := jsontext.Value(encoded).Kind() == jsontext.KindBeginObject
	warnings := append([]plan.Finding{}, warningsOf(c).all()...)           // never nil, so that it prints as []
	if wrap, _ := c.Flags().GetBool(withWarningsFlag); wrap && !isObject { // most commands lack the flag
		return report.JSON(c.OutOrStdout(), map[string]any{"items": result, "warnings": warnings})
	}

	if isObject && len(warnings) > 0 {
		return report.JSON(c.OutOrStdout(), objectWithWarnings{object: encoded, warnings: warnings})
	}
	return report.JSON(c.OutOrStdout(), jsontext.Value(encoded))
}

// objectWithWarnings is a JSON object whose last field is "warnings". A struct that embeds the object cannot replace
// it, because the members of an embedded value follow all other fields.
type objectWithWarnings struct {
	object   jsontext.Value
	warnings []plan.Finding
}

// MarshalJSONTo copies the object up to its closing brace, and then adds the warnings.
func (o objectWithWarnings) MarshalJSONTo(e *jsontext.Encoder) error {
	d := jsontext.NewDecoder(bytes.NewReader(o.object), e.Options())
	for d.StackDepth() != 1 || d.PeekKind() != jsontext.KindEndObject {
		token, err := d.ReadToken()
		if err != nil {
			return err
		}
		if err := e.WriteToken(token); err != nil {
			return err
		}
	}

	if err := e.WriteToken(jsontext.String("warnings")); err != nil {
		return err
	}
	if err := jsonv2.MarshalEncode(e, o.warnings); err != nil {
		return err
	}
	return e.WriteToken(jsontext.EndObject)
}
