package cli

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/journal"
)

// TestOutcomes checks which outcome, such as "failed" or "declined", the run history shows for each kind of error.
func TestOutcomes(t *testing.T) {
	for _, c := range []struct {
		err  error
		want string
	}{
		{nil, "done"},
		{errors.New("no route to host"), "failed"},
		{cmdline.Usagef("there is no host m9"), "failed"},
		{engine.ErrDeclined, "declined"},
		{fmt.Errorf("connecting: %w", context.Canceled), "interrupted"},
	} {
		var events []event.Event
		w := &clusterSession{events: func(v event.Event) { events = append(events, v) }}
		w.event(event.Event{Kind: event.RunStarted})
		w.end(c.err)
		if r := journal.MakeReport(events); r.Outcome != c.want {
			t.Errorf("%v: %s, want %s", c.err, r.Outcome, c.want)
		}
	}
}
