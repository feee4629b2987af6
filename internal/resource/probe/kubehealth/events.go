package kubehealth

import (
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// failure summarizes the Warning events of one object. The times are those of the reporting host's clock.
type failure struct {
	first, last time.Time
	// message holds the text of the latest event.
	message string
}

// maxEvents is the number of events that are read for one reason.
const maxEvents = 10_000

// readFailures summarizes the Warning events with the given reasons, by the UID of their object: the times of the first
// and the last occurrence, and the latest message. If listing fails, it returns the error together with the summaries
// of the events that it has read so far.
func readFailures(ctx context.Context, c *kube.Client, reasons ...string) (map[types.UID]failure, error) {
	failures := map[types.UID]failure{}
	for _, reason := range reasons {
		q := kube.Query{Fields: "type=Warning,reason=" + reason, Limit: maxEvents}
		if err := c.Visit(ctx, kube.Ref{APIVersion: "v1", Kind: "Event"}, q, func(e *corev1.Event) {
			summary, known := failures[e.InvolvedObject.UID]
			if !known || e.FirstTimestamp.Time.Before(summary.first) {
				summary.first = e.FirstTimestamp.Time
			}
			if !e.LastTimestamp.Time.Before(summary.last) {
				summary.last = e.LastTimestamp.Time
				summary.message = kube.OneLine(strings.TrimPrefix(e.Message, "(combined from similar events): "))
			}
			failures[e.InvolvedObject.UID] = summary
		}); err != nil {
			return failures, fmt.Errorf("listing %s events: %w", reason, err)
		}
	}
	return failures, nil
}
