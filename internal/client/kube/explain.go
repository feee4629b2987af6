package kube

import (
	"context"
	"slices"
	"strings"
	"time"
	"unicode"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/words"
)

const (
	// explainTime is the time limit for all requests of one Explain.
	explainTime = 2 * time.Second
	// maxQuotes is the number of conditions and events in one explanation, and maxEventQuotes the number of events per
	// object.
	maxQuotes, maxEventQuotes = 4, 2
	// maxQuote is the number of characters that are kept of a message from the cluster.
	maxQuote = 500
	// maxOwners is the length of the longest usual chain of controllers: a Pod's ReplicaSet and its Deployment.
	maxOwners = 2
	// eventAge is the age up to which an event is quoted. Controllers retry a failure at least every 1,000 s.
	eventAge = 20 * time.Minute
)

// Explain appends to why what Kubernetes reports about the objects and the controllers that own them: finalizers that
// delay a deletion, abnormal conditions and recent Warning events. It skips messages that why already contains, and
// anything that it cannot read within 2 seconds. The result is one line, without counts or times that would change
// between polls. The argument why may be empty.
func (c *Client) Explain(ctx context.Context, why string, now time.Time, objects ...Ref) string {
	return c.Quotes(ctx, now, objects...).AppendTo(why)
}

// Quotes holds what Kubernetes reports about some objects.
type Quotes []quote

// Quotes returns what Kubernetes reports about the objects and their controllers: finalizers that delay a deletion,
// abnormal conditions and recent Warning events. It omits anything that it cannot read within explainTime.
func (c *Client) Quotes(ctx context.Context, now time.Time, objects ...Ref) Quotes {
	ctx, cancel := context.WithTimeout(ctx, explainTime)
	defer cancel()

	subjects := c.withOwners(ctx, objects)
	events := map[string][]*corev1.Event{}
	var quotes []quote
	for _, s := range subjects {
		namespace := s.ref.Namespace
		if namespace == "" { // events of cluster-scoped objects are stored there
			namespace = metav1.NamespaceDefault
		}
		if _, listed := events[namespace]; !listed {
			events[namespace] = c.warnings(ctx, namespace)
		}
		quotes = slices.Concat(quotes, s.statusQuotes(), s.eventQuotes(events[namespace], now))
	}
	return quotes
}

// Has reports whether a condition or an event has the given reason, such as "FailedCreate".
func (quotes Quotes) Has(reason string) bool {
	return slices.ContainsFunc(quotes, func(q quote) bool { return q.reason == reason })
}

// subject holds the fields of any object that Explain reads.
type subject struct {
	ref      Ref
	Metadata metav1.ObjectMeta `json:"metadata"`
	Status   struct {
		Conditions []metav1.Condition `json:"conditions"`
		// Current and Desired are a DaemonSet's numbers of Pods.
		Current int `json:"currentNumberScheduled"`
		Desired int `json:"desiredNumberScheduled"`
	} `json:"status"`
}

// withOwners reads each object, followed by its chain of controllers: a Pod, its ReplicaSet, its Deployment. Each
// object is returned once.
func (c *Client) withOwners(ctx context.Context, objects []Ref) []*subject {
	var subjects []*subject
	for _, ref := range objects {
		for range 1 + maxOwners {
			if slices.ContainsFunc(subjects, func(s *subject) bool { return s.ref == ref }) {
				break // already read as part of another chain
			}
			s, err := get[subject](ctx, c, ref, Cached)
			if err != nil {
				break // an explanation only adds detail, so it may be incomplete
			}
			s.ref = ref
			subjects = append(subjects, s)

			owner := metav1.GetControllerOfNoCopy(&s.Metadata)
			if owner == nil {
				break
			}
			ref = Ref{APIVersion: owner.APIVersion, Kind: owner.Kind, Namespace: ref.Namespace, Name: owner.Name}
			if k, err := c.Kind(ctx, ref.APIVersion, ref.Kind); err == nil && !k.Namespaced {
				ref.Namespace = ""
			}
		}
	}
	return subjects
}

// quote is a condition or an event of an object.
type quote struct {
	of Ref
	// reason comes from the condition or event: "FailedCreate".
	reason, message string
}

// statusQuotes returns the finalizers of an object that is being deleted, and its abnormal conditions.
func (s *subject) statusQuotes() []quote {
	var quotes []quote
	if names := s.Metadata.Finalizers; s.Metadata.DeletionTimestamp != nil && len(names) > 0 {
		quotes = append(quotes, quote{of: s.ref, message: "its deletion waits for " +
			words.Plural(len(names), "the finalizer ", "the finalizers ") + strings.Join(names, ", ")})
	}
	for _, c := range s.Status.Conditions {
		if isAbnormal(s.ref.Kind, c) {
			quotes = append(quotes, quote{of: s.ref, reason: c.Reason, message: c.Message})
		}
	}
	return quotes
}

// isAbnormal reports whether a condition describes a fault. It ignores conditions that only repeat that a Pod or a
// Deployment is not ready.
func isAbnormal(kind string, c metav1.Condition) bool {
	switch c.Type {
	case "Ready", "Available":
		return c.Status != metav1.ConditionTrue && kind != "Pod" && kind != "Deployment"
	case "PodScheduled", "Progressing", "Established", "NamesAccepted", "DisruptionAllowed":
		return c.Status == metav1.ConditionFalse
	}
	// Other conditions of nodes, including those of node-problem-detector, name a fault.
	return c.Status == metav1.ConditionTrue && (kind == "Node" || kind == "Namespace" || c.Type == "Denied" ||
		strings.HasSuffix(c.Type, "Failure") || strings.HasSuffix(c.Type, "Failed"))
}

// eventQuotes selects the recent events about the subject that add to its status. It returns the latest one for each
// reason, newest first, up to maxEventQuotes.
func (s *subject) eventQuotes(events []*corev1.Event, now time.Time) []quote {
	var recent []*corev1.Event
	for _, e := range events {
		involved := e.InvolvedObject
		// Kubelets use the node's name as its UID.
		aboutSubject := involved.Kind == s.ref.Kind && involved.Name == s.ref.Name &&
			(involved.UID == s.Metadata.UID || string(involved.UID) == involved.Name)
		if aboutSubject && s.explains(e.Reason) && now.Sub(lastSeen(e)) <= eventAge {
			recent = append(recent, e)
		}
	}

	slices.SortStableFunc(recent, func(a, b *corev1.Event) int { return lastSeen(b).Compare(lastSeen(a)) })
	var quotes []quote
	for _, e := range recent {
		q := quote{of: s.ref, reason: e.Reason,
			message: strings.TrimPrefix(e.Message, "(combined from similar events): ")}
		if !slices.ContainsFunc(quotes, func(newer quote) bool { return newer.reason == q.reason }) {
			quotes = append(quotes, q)
		}
	}
	return quotes[:min(len(quotes), maxEventQuotes)]
}

// explains reports whether events with the given reason can add to what the object's status shows.
func (s *subject) explains(reason string) bool {
	switch reason {
	case "InvalidDiskCapacity", "CgroupV1": // healthy kubelets report these at every start
		return false
	case "BackOff", "FailedScheduling": // a Pod's status shows these for as long as they apply
		return false
	case "FailedCreate": // likewise, except for DaemonSets and StatefulSets, which have no conditions
		return s.Status.Current < s.Status.Desired || s.ref.Kind == "StatefulSet"
	}
	return true
}

// lastSeen returns the time of an event's latest occurrence. The two event APIs store it in different fields.
func lastSeen(e *corev1.Event) time.Time {
	times := []time.Time{e.LastTimestamp.Time, e.EventTime.Time}
	if e.Series != nil {
		times = append(times, e.Series.LastObservedTime.Time)
	}
	return slices.MaxFunc(times, time.Time.Compare)
}

// AppendTo returns the explanation why, followed by up to maxQuotes quotes in the form "; OBJECT: REASON: MESSAGE". It
// skips messages that the explanation already contains.
func (quotes Quotes) AppendTo(why string) string {
	added := 0
	for _, q := range quotes {
		// Controllers add this prefix to the API's error. Without it, the message equals that of a dry run, which why
		// may already contain.
		message := OneLine(strings.TrimPrefix(q.message, "Error creating: "))
		if added == maxQuotes || repeats(why, message) || repeats(why, q.message) {
			continue
		}

		if why != "" {
			why += "; "
		}
		if q.reason != "" {
			message = OneLine(q.reason) + ": " + message
		}
		why += OneLine(q.of.String()) + ": " + message
		added++
	}
	return why
}

// repeats reports whether why contains a message, or the error that makes up most of it. A Pod's status and its events
// wrap the same error in different words.
func repeats(why, message string) bool {
	enough := min(len(message)/2, maxQuote/4)
	for wrapped := true; wrapped && len(message) >= enough; _, message, wrapped = strings.Cut(message, ": ") {
		if strings.Contains(why, message) {
			return true
		}
	}
	return false
}

// OneLine makes text from the cluster safe to show: one line of at most 500 printable characters. It shortens long text
// in the middle, because wrapped errors end with their cause.
func OneLine(text string) string { return OneLineOf(text, maxQuote) }

// OneLineOf is like OneLine with another limit.
func OneLineOf(text string, limit int) string {
	fields := strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) })
	line := []rune(strings.Join(fields, " "))
	if len(line) > limit {
		return string(line[:limit/2]) + "…" + string(line[len(line)-limit/2+1:])
	}
	return string(line)
}
