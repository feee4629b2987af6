package importer

import (
	"slices"
	"strconv"
	"strings"
)

// rule applies an action to source keys. keys is a space-separated list of dotted paths that may contain wildcards.
type rule struct {
	keys string
	do   action
}

// action copies a source node to fields below f, or records why it does not.
type action func(f *field, n *node)

// apply runs rules on the keys of n, in order. Each key is handled by the first rule that matches it. Empty keys are
// skipped.
func apply(f *field, n *node, rules ...rule) {
	done := map[*node]bool{}
	for _, r := range rules {
		for _, k := range n.find(r.keys) {
			if !done[k] && !k.empty() {
				done[k] = true
				r.do(f, k)
			}
		}
	}
}

// in returns an action that applies rules to a node's children.
func in(rules ...rule) action { return func(f *field, n *node) { apply(f, n, rules...) } }

// to returns an action that copies a value to each of the space-separated field paths.
func to(paths string) action {
	return func(f *field, n *node) {
		for path := range strings.FieldsSeq(paths) {
			f.at(path).take(n)
		}
	}
}

// transformed returns an action that copies a value to path after passing it through change. If change returns "", the
// key is reported with reason.
func transformed(path string, change func(string) string, reason string) action {
	return func(f *field, n *node) {
		if text, ok := n.text(); ok && change(text) != "" {
			f.at(path).set(change(text), n)
		} else {
			n.refuse("%s", reason)
		}
	}
}

// notCarried returns an action that reports a key as not carried over.
func notCarried(reason string) action {
	return func(_ *field, n *node) { n.explain(NotCarried, reason) }
}

// notNeeded returns an action that reports a key as unnecessary in the new cluster.
func notNeeded(reason string) action { return func(_ *field, n *node) { n.explain(NotNeeded, reason) } }

// Reasons why a key is not needed.
const (
	sameByDefault = "Kubewright does this by default"
	zeroIsDefault = "0 means the default"
	isDisabled    = "it is disabled"
	toolDefault   = "it is the other tool's default for a detail that Kubewright handles itself"
)

// unlessDefault wraps an action for a setting whose value is of no interest if it is one of the source tool's defaults,
// which are separated by spaces.
func unlessDefault(defaults string, do action) action {
	return func(f *field, n *node) {
		if slices.Contains(strings.Fields(defaults), n.peek()) {
			n.explain(NotNeeded, toolDefault)
		} else {
			do(f, n)
		}
	}
}

// cases maps a lower-case source value to settings for field.setAll. Empty settings mean that Kubewright already
// behaves that way.
type cases map[string]string

// choose returns an action that looks up a value in table. Any other value is reported with reason.
func choose(table cases, reason string) action {
	return func(f *field, n *node) {
		text, ok := n.text()
		if value, isSwitch := parseBool(text); isSwitch {
			text = strconv.FormatBool(value)
		}
		switch settings, known := table[strings.ToLower(text)]; {
		case !ok: // text has recorded the reason
		case !known:
			n.refuse("%s", reason)
		case settings == "":
			n.explain(NotNeeded, sameByDefault)
		default:
			f.setAll(settings, n)
		}
	}
}

// only returns an action for a setting of which Kubewright supports only the given value.
func only(value, reason string) action { return choose(cases{value: ""}, reason) }

// either is like choose for a boolean: it applies on for true and off for false.
func either(on, off string) action {
	return choose(cases{"true": on, "false": off}, "expected true or false")
}

// unlessZero wraps an action for a number that the source tool writes as 0 when it is unset.
func unlessZero(do action) action {
	return func(f *field, n *node) {
		if n.peek() == "0" {
			n.explain(NotNeeded, zeroIsDefault)
		} else {
			do(f, n)
		}
	}
}

// ifEnabled wraps an action for a section that takes effect only with enabled: true.
func ifEnabled(do action) action {
	return func(f *field, n *node) {
		if _, ok := n.get("enabled").text(); n.get("enabled").isTrue() {
			do(f, n)
		} else if ok || n.get("enabled") == nil {
			n.explain(NotNeeded, isDisabled)
		}
	}
}
