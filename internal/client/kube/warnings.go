package kube

import (
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// maxEventPages limits the Warning events that are read from a namespace to 2,000.
	maxEventPages = 4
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

// warnings returns the Warning events of a namespace, as far as they can be read.
func (c *Client) warnings(ctx context.Context, namespace string) []*corev1.Event {
	c.events.mu.Lock()
	defer c.events.mu.Unlock()
	start := time.Now()
	if l := c.events.lists[namespace]; start.Before(l.expires) || ctx.Err() != nil {
		return l.events
	}
	var events []*corev1.Event
	o := metav1.ListOptions{Limit: pageSize, FieldSelector: "type=" + corev1.EventTypeWarning}
	for range maxEventPages {
		p, err := list[corev1.Event](ctx, c, Ref{APIVersion: "v1", Kind: "Event", Namespace: namespace}, o)
		events = append(events, p.Items...)
		if o.Continue = p.Metadata.Continue; err != nil || o.Continue == "" {
			break
		}
	}
	if time.Since(start) > slowEvents {
		if c.events.lists == nil {
			c.events.lists = map[string]eventList{}
		}
		c.events.lists[namespace] = eventList{events, time.Now().Add(eventReuse)}
	}
	return events
}
