package resource

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Change describes one difference between the actual and the desired state.
type Change struct {
	// What is the property that changes: "content", "mode", "state". It is "present" if the whole resource is created
	// or removed.
	What string `json:"what"`
	Old  string `json:"old,omitempty"`
	New  string `json:"new,omitempty"`
	// Lines is a unified diff of a text: " same", "-old", "+new", "@@ … @@".
	Lines []string `json:"lines,omitempty"`
	// Why gives the reason if it is not obvious: "because /etc/containerd/config.toml changes".
	Why string `json:"why,omitempty"`
	// Disturbs is set if the change briefly disrupts something that is running.
	Disturbs bool `json:"disturbs,omitempty"`
	// Action tells what happens to What. It is empty for a change of a value. Old and New are only displayed.
	Action Action `json:"action,omitempty"`
	// Removes lists the parts of the cluster whose removal causes the change, or that are lost with it.
	Removes []Subject `json:"removes,omitempty"`
	// Reverts lists the field managers, such as kubectl-edit, whose value in an API object the change overwrites.
	Reverts []string `json:"reverts,omitempty"`
	// Edited is set if the change overwrites a manual edit of a file.
	Edited bool `json:"-"`
	// Inert is set if the change does not require restarting the resource's consumers.
	Inert bool `json:"-"`
	// NewImage is set if the change makes a workload start Pods from an image that it did not use before.
	NewImage bool `json:"-"`
	// Sentence, if set, replaces What, Old and New in the warnings of a plan.
	Sentence string `json:"-"`
	// Names, if set, follows Sentence. A plan has one warning for each such Sentence, with the names from all steps.
	Names []string `json:"-"`
}

// The values of Change.What that the engine acts on. They are part of the JSON output and of a saved plan's digest.
const (
	WhatPresent = "present"
	WhatContent = "content"
	WhatRestart = "restart"
)

// ChangeIf returns the difference of a resource that has only one possible change.
func ChangeIf(needed bool, c Change) []Change {
	if !needed {
		return nil
	}
	return []Change{c}
}

// Creation returns the change that creates a whole resource.
func Creation() Change { return Change{What: WhatPresent, Old: "absent", New: "present"} }

// Triggers reports whether the changes require restarting the resource's consumers.
func Triggers(changes []Change) bool {
	return slices.ContainsFunc(changes, func(c Change) bool { return !c.Inert })
}

func (c Change) String() string {
	var s strings.Builder
	s.WriteString(c.What)
	if c.Old != "" || c.New != "" {
		fmt.Fprintf(&s, ": %s → %s", cmp.Or(c.Old, "none"), cmp.Or(c.New, "none"))
	}
	if c.Why != "" {
		fmt.Fprintf(&s, " (%s)", c.Why)
	}
	if len(c.Reverts) > 0 {
		fmt.Fprintf(&s, " (reverts a change by %s)", strings.Join(c.Reverts, ", "))
	}
	return s.String()
}

// Action classifies a Change.
type Action string

// The actions. A resource that is observed as Absent counts as created even if none of its changes has an action.
const (
	Create Action = "create"
	Delete Action = "delete"
	Start  Action = "start"
	Stop   Action = "stop"
	Load   Action = "load" // an image that containers cannot start from yet
)

// Subject is a part of a cluster that users add and remove as a whole.
type Subject struct {
	Kind SubjectKind `json:"kind"`
	Name string      `json:"name"`
}

func (s Subject) String() string { return string(s.Kind) + " " + s.Name }

// SubjectKind is the type of a Subject.
type SubjectKind string

// The kinds of subjects.
const (
	SubjectHost     SubjectKind = "host"
	SubjectChart    SubjectKind = "chart"
	SubjectManifest SubjectKind = "manifest"
	SubjectAddon    SubjectKind = "add-on"
	SubjectCRD      SubjectKind = "CustomResourceDefinition"
)

// Reproducible reports whether an apply can create the subject's objects again, so that removing it needs no backup.
func (s Subject) Reproducible() bool { return s.Kind == SubjectManifest || s.Kind == SubjectAddon }
