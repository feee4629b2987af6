package plan

import (
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource"
)

// maxApplicationChanges is the number of changes shown for an application without --full, apart from deletions.
const maxApplicationChanges = 10

// applicationChange writes the change of an application, which is one resource for many objects.
func (t *textWriter) applicationChange(r ResourceChange) {
	if r.Action == Create {
		t.printf(green, "    + %s\n", r.Resource)
	} else {
		t.printf(yellow, "    ~ %s\n", r.Resource)
	}
	shown, hidden := 0, 0
	for _, c := range r.Changes {
		color := ""
		switch {
		case r.Action == Create && c.What == resource.WhatPresent:
			continue
		case c.Action == resource.Delete:
			color = red
		case t.o.Lines > 0 && shown == maxApplicationChanges:
			hidden++
			continue
		default:
			shown++
		}
		t.printf(color, "        %s\n", c)
		if r.Action != Create || t.o.Lines == 0 {
			t.lines(c)
		}
	}
	if hidden > 0 {
		t.printf("", "        … %s; --full shows all\n", words.Count(hidden, "more change"))
	}
}

// tally returns the numbers of resources that the step creates, changes and removes. Each object that a resource
// creates or deletes counts, and all its other changes count as one.
func (s *StepChange) tally() (create, update, remove int) {
	for _, r := range s.Changes {
		created, deleted := 0, 0
		for _, c := range r.Changes {
			switch c.Action {
			case resource.Delete:
				deleted++
			case resource.Create:
				created++
			}
		}
		switch {
		case r.Action == Create:
			created = max(created, 1)
		case r.Action == Remove:
			deleted = 1
		case created+deleted < max(len(r.Changes), 1):
			update++
		}
		create, remove = create+created, remove+deleted
	}
	return create, update, remove
}
