package capacity

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
)

// neighborRules holds a Pod's required rules about other Pods, and the fields that their rules select.
type neighborRules struct {
	namespace         string
	labels            labels.Set
	affinityTerms     []term
	antiAffinityTerms []term
	spreads           []corev1.TopologySpreadConstraint
	hostPorts         []corev1.ContainerPort
}

// term selects Pods, and groups nodes into domains by the value of a label.
type term struct {
	key        string
	pods       labels.Selector
	namespaces []string // nil means all
}

// antiAffinity is a term that selects the Pods which its owner avoids.
type antiAffinity struct {
	term
	owner *resident
}

// neighborRulesOf extracts a Pod's required Pod affinity and anti-affinity, its topology spread constraints and its
// host ports.
func neighborRulesOf(pod *corev1.Pod) neighborRules {
	r := neighborRules{namespace: pod.Namespace, labels: pod.Labels, spreads: pod.Spec.TopologySpreadConstraints}
	if a := pod.Spec.Affinity; a != nil && a.PodAffinity != nil {
		r.affinityTerms = r.terms(a.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution...)
	}
	if a := pod.Spec.Affinity; a != nil && a.PodAntiAffinity != nil {
		r.antiAffinityTerms = r.terms(a.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution...)
	}

	r.hostPorts = hostPorts(&pod.Spec)
	return r
}

// hostPorts returns the ports of the node that a Pod occupies. Like the scheduler, it includes those of sidecars, but
// not those of init containers that run to completion.
func hostPorts(spec *corev1.PodSpec) []corev1.ContainerPort {
	running := slices.Clone(spec.Containers)
	for _, c := range spec.InitContainers {
		if ptr.Deref(c.RestartPolicy, "") == corev1.ContainerRestartPolicyAlways {
			running = append(running, c)
		}
	}

	var ports []corev1.ContainerPort
	for _, c := range running {
		for _, port := range c.Ports {
			if port.HostPort > 0 {
				ports = append(ports, corev1.ContainerPort{HostPort: port.HostPort, Protocol: port.Protocol})
			}
		}
	}
	return ports
}

// terms parses affinity terms. Any namespace selector counts as selecting all namespaces.
func (r neighborRules) terms(given ...corev1.PodAffinityTerm) (terms []term) {
	for _, t := range given {
		pods, err := metav1.LabelSelectorAsSelector(t.LabelSelector)
		if err != nil {
			pods = labels.Nothing()
		}
		if t.NamespaceSelector != nil {
			t.Namespaces = nil // all namespaces
		} else if len(t.Namespaces) == 0 {
			t.Namespaces = []string{r.namespace}
		}
		terms = append(terms, term{key: t.TopologyKey, pods: pods, namespaces: t.Namespaces})
	}
	return terms
}

func (t term) matches(p *resident) bool {
	return (t.namespaces == nil || slices.Contains(t.namespaces, p.namespace)) && t.pods.Matches(p.labels)
}

// domain returns the value of the term's label on a node. It is empty if the label is missing, or if h is nil.
func (t term) domain(h *host) string {
	if h == nil {
		return ""
	}
	return h.node.Labels[t.key]
}

// hostOf returns the node of a Pod, or nil if the Pod was evicted and has no new node.
func (s simulation) hostOf(p *resident) *host {
	if h, evicted := s.moved[p]; evicted {
		return h
	}
	return p.on
}

// count returns the number of Pods that a term selects, by domain.
func (s simulation) count(t term) map[string]int {
	counts := map[string]int{}
	for _, p := range s.pods.Candidates(t.namespaces, t.pods) {
		if t.matches(p) {
			counts[t.domain(s.hostOf(p))]++
		}
	}
	delete(counts, "")
	return counts
}

// filter reports whether a Pod may run on a node.
type filter func(*host) bool

// neighborFilter returns a filter for the nodes on which the other Pods allow p to run. It mirrors the scheduler's
// plugins InterPodAffinity, PodTopologySpread and NodePorts.
func (s simulation) neighborFilter(p *resident) filter {
	var filters []filter
	// Affinity: the node's topology domain must have a matching Pod.
	for _, t := range p.affinityTerms {
		counts := s.count(t)
		// If no Pod matches yet but p matches its own term, p may start the group in any domain.
		isFirst := len(counts) == 0 && t.matches(p)
		filters = append(filters, func(h *host) bool {
			return counts[t.domain(h)] > 0 || (isFirst && t.domain(h) != "")
		})
	}

	// Anti-affinity: the domain must have no matching Pod.
	for _, t := range p.antiAffinityTerms {
		counts := s.count(t)
		filters = append(filters, func(h *host) bool { return counts[t.domain(h)] == 0 })
	}

	// Anti-affinity of other Pods: p must stay out of the domain of each Pod that avoids it.
	for _, t := range s.antiAffinities.Candidates(p.namespace, p.labels) {
		if t.matches(p) {
			taken := t.domain(s.hostOf(t.owner))
			filters = append(filters, func(h *host) bool { return taken == "" || t.domain(h) != taken })
		}
	}

	for _, c := range p.spreads {
		if c.WhenUnsatisfiable == corev1.DoNotSchedule {
			filters = append(filters, s.spreadFilter(p, c))
		}
	}

	for _, port := range p.hostPorts {
		taken := map[*host]bool{}
		for _, other := range s.byHostPort[port] {
			taken[s.hostOf(other)] = true
		}
		filters = append(filters, func(h *host) bool { return !taken[h] })
	}

	return func(h *host) bool {
		for _, allows := range filters {
			if !allows(h) {
				return false
			}
		}
		return true
	}
}

// spreadFilter returns a filter for the nodes on which p would satisfy a topology spread constraint. By default, a
// drained node still counts as an empty domain.
func (s simulation) spreadFilter(p *resident, constraint corev1.TopologySpreadConstraint) filter {
	const honor, ignore = corev1.NodeInclusionPolicyHonor, corev1.NodeInclusionPolicyIgnore
	// The constraint selects Pods and groups nodes into domains in the same way as an affinity term.
	t := p.terms(corev1.PodAffinityTerm{TopologyKey: constraint.TopologyKey,
		LabelSelector: constraint.LabelSelector})[0]
	counts := s.count(t)
	podsByEligibleDomain := map[string]int{} // matching Pods in each domain that counts for the skew
	for _, h := range s.nodes {
		selected := ptr.Deref(constraint.NodeAffinityPolicy, honor) == ignore || p.selects(h.node)
		tolerated := ptr.Deref(constraint.NodeTaintsPolicy, ignore) == ignore ||
			(s.excluded[h] == "" && p.tolerates(h.node.Spec.Taints))
		if domain := t.domain(h); domain != "" && selected && tolerated {
			podsByEligibleDomain[domain] = counts[domain]
		}
	}

	// A domain may have MaxSkew more Pods than the emptiest one. With fewer than MinDomains domains, the scheduler
	// counts the emptiest one as having no Pods.
	maxPods := int(constraint.MaxSkew)
	if len(podsByEligibleDomain) >= max(1, int(ptr.Deref(constraint.MinDomains, 1))) {
		maxPods += slices.Min(slices.Collect(maps.Values(podsByEligibleDomain)))
	}
	if t.matches(p) {
		maxPods-- // leave room for p itself
	}
	return func(h *host) bool { return t.domain(h) != "" && counts[t.domain(h)] <= maxPods }
}
