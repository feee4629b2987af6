package importer

import (
	"strconv"
	"strings"
)

// rule says what becomes of keys: dotted paths with wildcards, separated by spaces.
type rule struct {
	keys string
	do   action
}

// action carries a node over to fields within f, or says why not.
type action func(f *field, n *node)

// apply runs rules in their order. A key gets the first rule that matches it; an empty one gets none.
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

// in applies rules to the keys in a key.
func in(rules ...rule) action { return func(f *field, n *node) { apply(f, n, rules...) } }

// to carries a value over to fields, separated by spaces.
func to(paths string) action {
	return func(f *field, n *node) {
		for path := range strings.FieldsSeq(paths) {
			f.at(path).take(n)
		}
	}
}

// changed carries a value over in another form. change returns "" if it has none; then the reason holds.
func changed(path string, change func(string) string, reason string) action {
	return func(f *field, n *node) {
		if text, ok := n.text(); ok && change(text) != "" {
			f.at(path).set(change(text), n)
		} else {
			n.refuse("%s", reason)
		}
	}
}

// not names a key as not carried over.
func not(reason string) action { return func(_ *field, n *node) { n.explain(NotCarried, reason) } }

// needless names a key that the new cluster does not miss.
func needless(reason string) action { return func(_ *field, n *node) { n.explain(NotNeeded, reason) } }

const asItIs = "Kubewright does the same without it"

// cases are settings for field.say by value, in lower case. No settings: it is so anyway.
type cases map[string]string

// choose carries a value over by a table. For other values the reason holds.
func choose(table cases, reason string) action {
	return func(f *field, n *node) {
		text, ok := n.text()
		if value, isSwitch := truth(text); isSwitch {
			text = strconv.FormatBool(value)
		}
		switch settings, known := table[strings.ToLower(text)]; {
		case !ok:
		case !known:
			n.refuse("%s", reason)
		case settings == "":
			n.explain(NotNeeded, asItIs)
		default:
			f.say(settings, n)
		}
	}
}

// only is for a key that Kubewright has one value of.
func only(value, reason string) action { return choose(cases{value: ""}, reason) }

// either is choose for true and false.
func either(on, off string) action {
	return choose(cases{"true": on, "false": off}, "expected true or false")
}

// unlessZero is for numbers that the other tool writes as 0 when they are not set.
func unlessZero(do action) action {
	return func(f *field, n *node) {
		if n.peek() == "0" {
			n.explain(NotNeeded, "0 means the default")
		} else {
			do(f, n)
		}
	}
}

// ifEnabled is for a section that counts only with enabled: true.
func ifEnabled(do action) action {
	return func(f *field, n *node) {
		if _, ok := n.get("enabled").text(); n.get("enabled").isTrue() {
			do(f, n)
		} else if ok || n.get("enabled") == nil {
			n.explain(NotNeeded, "it is switched off")
		}
	}
}
