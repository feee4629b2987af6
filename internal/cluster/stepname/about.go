package stepname

import "cmp"

// WholeCluster stands in a list of hosts for the steps that act on the cluster. No host can have this name.
const WholeCluster = "(cluster)"

// About states what a step acts on, if its host only sends the requests. The zero value means the host itself, and is
// all that the journals of older releases hold.
type About struct {
	// Node names the Node that the step acts on. The step's name contains it too.
	Node string `json:"node,omitempty"`
	// Cluster is set if the step acts on the whole cluster.
	Cluster bool `json:"cluster,omitempty"`
}

// Subject returns the host that a step is about, given the host that runs it. It is empty for the whole cluster.
func (a About) Subject(host string) string {
	if a.Cluster {
		return ""
	}
	return cmp.Or(a.Node, host)
}

// Row is like Subject, but returns WholeCluster for the whole cluster.
func (a About) Row(host string) string {
	if a.Cluster {
		return WholeCluster
	}
	return a.Subject(host)
}

// Title names a step at the start of a line: "m1: kubelet", "drain m5" or "CoreDNS".
func (a About) Title(host, step string) string { return a.ifOnHost(host+": ") + Display(step) }

// Phrase names a step within a sentence: "m1 kubelet", "drain m5" or "CoreDNS".
func (a About) Phrase(host, step string) string { return a.ifOnHost(host+" ") + Display(step) }

// On returns a suffix such as " on m1" for a step that acts on its host, and otherwise "".
func (a About) On(host string) string { return a.ifOnHost(" on " + host) }

func (a About) ifOnHost(text string) string {
	if a != (About{}) {
		return ""
	}
	return text
}
