package kube

import (
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
)

const (
	// maxWarnings is the number of Warning events that are read from a namespace.
	maxWarnings = 2000
	// A list of events that took longer than slowEvents is reused for eventReuse. API servers do not cache events, so
	// each list reads all events of the namespace from etcd, and waits poll several times a second.
	slowEvents, eventReuse = 200 * time.Millisecond, 10 * time.Second
)

// eventCache holds the slow lists of events, by namespace.
type eventCache struct {
	mu    sync.Mutex
	lists map[string]eventList
}

type eventList struct {
	events  []*corev1.Event
	expires time.Time
}

// warnings returns the Warning events of a namespace, as far as they can be read. A list that was slow to read is
// cached for eventReuse, because callers poll and each list reads all events of the namespace from etcd.
func (c *Client) warnings(ctx context.Context, namespace string) []*corev1.Event {
	c.events.mu.Lock()
	defer c.events.mu.Unlock()

	start := time.Now()
	if cachedList := c.events.lists[namespace]; start.Before(cachedList.expires) || ctx.Err() != nil {
		return cachedList.events
	}
	var events []*corev1.Event
	q := Query{Fields: "type=" + corev1.EventTypeWarning, Limit: maxWarnings}

	// Events only add detail to a known problem, so a part of them is better than none.
	_ = c.Visit(ctx, Ref{APIVersion: "v1", Kind: "Event", Namespace: namespace}, q,
		func(e *corev1.Event) { events = append(events, withoutManagedFields(e)) })
	if time.Since(start) > slowEvents {
		if c.events.lists == nil {
			c.events.lists = map[string]eventList{}
		}
		c.events.lists[namespace] = eventList{events: events, expires: time.Now().Add(eventReuse)}
	}
	return events
}
