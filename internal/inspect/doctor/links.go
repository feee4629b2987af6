package doctor

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// A link reports whether a piece of evidence accounts for a symptom. Being on the same host is never enough: the
// symptom must quote the error that the cause produces, or be about something that cannot work without what the
// evidence shows to be broken.
type link func(evidence, symptom plan.Finding) bool

func either(links ...link) link {
	return func(e, f plan.Finding) bool {
		return slices.ContainsFunc(links, func(l link) bool { return l(e, f) })
	}
}

func both(a, b link) link { return func(e, f plan.Finding) bool { return a(e, f) && b(e, f) } }

// evidenceSays links any symptom to evidence that matches a pattern.
func evidenceSays(pattern string) link {
	re := regexp.MustCompile(pattern)
	return func(e, _ plan.Finding) bool { return re.MatchString(e.Message) }
}

// symptomSays links any evidence to a symptom that matches a pattern.
func symptomSays(pattern string) link {
	re := regexp.MustCompile(pattern)
	return func(_, f plan.Finding) bool { return re.MatchString(f.Message) }
}

// symptomIs links any evidence to a symptom of the given kinds.
func symptomIs(kinds ...plan.Kind) link {
	return func(_, f plan.Finding) bool { return slices.Contains(kinds, f.Kind) }
}

// sameHost reports whether the symptom is on the host of the evidence, or is about the cluster and names that host.
func sameHost(e, f plan.Finding) bool {
	return e.Host != "" && (f.Host == e.Host || f.Host == "" && hasName(f.Message, e.Host))
}

// hostSays links the symptoms on the host of the evidence that match a pattern.
func hostSays(pattern string) link { return both(sameHost, symptomSays(pattern)) }

// hasName reports whether text contains a name, and not only as a part of a longer name.
func hasName(text, name string) bool {
	if name == "" || !strings.Contains(text, name) {
		return false
	}
	all := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \n,;:()/\"", r) })
	return slices.Contains(all, name) || slices.Contains(all, name+".")
}

// failingProgram matches the start of a finding about a program, such as "kubelet.service is failed".
var failingProgram = regexp.MustCompile(`^(?:the (etcd) member|([a-z-]+)\.service |(kube-[a-z-]+): )`)

// programOf returns the program that a finding is about, or "".
func programOf(f plan.Finding) string {
	m := failingProgram.FindStringSubmatch(f.Message)
	if m == nil {
		return ""
	}
	return m[1] + m[2] + m[3]
}

// namesProgram reports whether the evidence names the program that fails on the same host.
func namesProgram(e, f plan.Finding) bool {
	program := programOf(f)
	const commLength = 15 // the kernel truncates the names of processes
	process := program[:min(len(program), commLength)]
	return e.Host == f.Host && (hasName(e.Message, program) || hasName(e.Message, process))
}

// driftedPath captures the path in a drift entry such as "file /etc/kubernetes/scheduler.conf: content".
var driftedPath = regexp.MustCompile(`^\S+ (/[^\s:]+)`)

// changedInput reports whether the evidence is a changed file that the symptom quotes or that belongs to the failing
// program, or a deleted object that the symptom is about. A stopped unit is a symptom itself, and explains nothing.
func changedInput(e, f plan.Finding) bool {
	if object, deleted := strings.CutSuffix(e.Message, ": missing"); deleted && strings.HasPrefix(object, "object ") {
		return strings.HasPrefix(f.Message, strings.TrimPrefix(object, "object ")+":")
	}
	m := driftedPath.FindStringSubmatch(e.Message)
	if m == nil || e.Host != f.Host {
		return false
	}
	program, parts := programOf(f), strings.FieldsFunc(m[1], func(r rune) bool { return r == '/' || r == '.' })
	return strings.Contains(f.Message, m[1]) || slices.Contains(parts, program) ||
		slices.Contains(parts, strings.TrimPrefix(program, "kube-"))
}

// isPodTraffic reports whether a finding is a failed probe from a Pod or to a Pod.
func isPodTraffic(f plan.Finding) bool {
	return strings.HasPrefix(f.Message, "Pods on this node cannot ") || peerOf(f) != ""
}

// peerOf returns the node whose Pods a finding says are unreachable, or "".
func peerOf(f plan.Finding) string {
	for _, source := range []string{"Pods on this node", "the API server's host"} {
		if rest, found := strings.CutPrefix(f.Message, source+" cannot reach Pods on "); found {
			peer, _, _ := strings.Cut(rest, " ")
			return peer
		}
	}
	return ""
}

// unreachedPeers returns, for each node, the nodes whose Pods it cannot reach.
func unreachedPeers(findings []plan.Finding) map[string][]string {
	peers := map[string][]string{}
	for _, f := range findings {
		if peer := peerOf(f); peer != "" {
			peers[f.Host] = append(peers[f.Host], peer)
		}
	}
	return peers
}

// onPodPath links a failed probe from a Pod to evidence on a node at either end. The node behind a Service is unknown,
// so a failed probe of a Service is linked to the nodes that the same Pod cannot reach directly.
func onPodPath(findings []plan.Finding) link {
	peers := unreachedPeers(findings)
	return func(e, f plan.Finding) bool {
		if peer := peerOf(f); peer != "" {
			return e.Host == f.Host || e.Host == peer
		}
		return isPodTraffic(f) && (e.Host == f.Host || slices.Contains(peers[f.Host], e.Host))
	}
}

var (
	// overlappingNetwork captures a host's network in a finding of the kind plan.KindOverlap.
	overlappingNetwork = regexp.MustCompile(`the (?:address|route to) ([0-9a-f:.]+/\d+)`)
	// probedAddress captures the target of a failed probe from a Pod.
	probedAddress = regexp.MustCompile(`, \[?([0-9a-f:.]+)\]?:\d+\): `)
)

// capturesTarget reports whether a host's own network contains the address that its Pods cannot reach. A route to a
// larger network does not count, because the cluster's routes take precedence.
func capturesTarget(e, f plan.Finding) bool {
	target := probedAddress.FindStringSubmatch(f.Message)
	if target == nil || e.Host != f.Host || strings.Contains(e.Message, " is part of ") {
		return false
	}
	a, _ := netip.ParseAddr(target[1]) // no prefix contains an invalid address
	return slices.ContainsFunc(overlappingNetwork.FindAllStringSubmatch(e.Message, -1), func(m []string) bool {
		p, _ := netip.ParsePrefix(m[1])
		return p.Contains(a)
	})
}
