package doctor

import (
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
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

// evidenceIs links any symptom to evidence with the given reason.
func evidenceIs(reason condition.Reason) link {
	return func(e, _ plan.Finding) bool { return e.Is(reason) }
}

// symptomIs links any evidence to the symptoms with the given reasons.
func symptomIs(list ...condition.Reason) link {
	return func(_, f plan.Finding) bool { return f.Is(list...) }
}

// sameHost reports whether the symptom is on the host of the evidence, or is about the cluster and involves that host.
func sameHost(e, f plan.Finding) bool {
	return e.Host != "" && (f.Host == e.Host || (f.Host == "" && slices.Contains(f.Condition().Peers(), e.Host)))
}

func sameSubject(e, f plan.Finding) bool { return e.Subject == f.Subject }

// onHost links the symptoms with the given reasons on the host of the evidence.
func onHost(list ...condition.Reason) link { return both(symptomIs(list...), sameHost) }

// programOf returns a finding's subject as the name of a program.
func programOf(f plan.Finding) string { return strings.TrimSuffix(f.Subject, ".service") }

// program links the failures of the given programs on the host of the evidence.
func program(names ...string) link {
	return func(e, f plan.Finding) bool { return e.Host == f.Host && slices.Contains(names, programOf(f)) }
}

func isRuntime(f plan.Finding) bool {
	return slices.Contains([]string{"containerd", "crio", "docker", "cri-docker"}, programOf(f))
}

// needsKubelet links the failures of a host's kubelet, and of what needs it.
func needsKubelet(e, f plan.Finding) bool {
	return sameHost(e, f) &&
		(programOf(f) == "kubelet" || f.Is(condition.NotStarted, condition.NodeSilent, condition.NodeUnregistered))
}

// needsRuntime links the failures of a host's container runtime, and of what needs it.
func needsRuntime(e, f plan.Finding) bool {
	return needsKubelet(e, f) ||
		(sameHost(e, f) && (isRuntime(f) || f.Is(condition.RuntimeDown) || workloadNamespace(f) != ""))
}

// needsService links evidence about the kubelet or the runtime to the failures of what needs that service.
func needsService(e, f plan.Finding) bool {
	return (programOf(e) == "kubelet" && needsKubelet(e, f)) || (isRuntime(e) && needsRuntime(e, f))
}

// costsQuorum links evidence about the host of an etcd member to the lack of a quorum in that etcd cluster.
func (v *surveyResult) costsQuorum() link {
	clusters := v.cluster.EtcdClusters()
	return func(e, f plan.Finding) bool {
		return f.Is(condition.NoQuorum, condition.QuorumUnknown) && slices.ContainsFunc(clusters,
			func(c cluster.EtcdCluster) bool { return c.Name == f.Subject && c.HasHost(e.Host) })
	}
}

// quotes reports whether a finding contains a name, and not only as a part of a longer name. It finds the processes,
// files and objects that the kernel, programs and Kubernetes name in their errors.
func quotes(f plan.Finding, name string) bool {
	return name != "" && strings.Contains(f.Message, name) &&
		regexp.MustCompile(`(^|[^\w.-])`+regexp.QuoteMeta(name)+`\.?($|[^\w.-])`).MatchString(f.Message)
}

// namesProgram reports whether the evidence names the program that fails on the same host.
func namesProgram(e, f plan.Finding) bool {
	const commLength = 15 // the kernel truncates the names of processes
	name := programOf(f)
	return e.Host == f.Host && (quotes(e, name) || quotes(e, name[:min(len(name), commLength)]))
}

func lacksAllImages(e, _ plan.Finding) bool { return e.Is(condition.ImageMissing) && e.Subject == "" }

// changedInput reports whether the evidence is a changed file that the symptom quotes or that belongs to the failing
// program, or a deleted workload that the symptom is about. A stopped unit is a symptom itself, and explains nothing.
func changedInput(e, f plan.Finding) bool {
	if !path.IsAbs(e.Subject) {
		return e.Is(condition.NotFound) && workloadNamespace(f) != "" && sameSubject(e, f)
	}
	name := programOf(f)
	parts := strings.FieldsFunc(e.Subject, func(r rune) bool { return r == '/' || r == '.' })
	return e.Host == f.Host && (strings.Contains(f.Message, e.Subject) || slices.Contains(parts, name) ||
		slices.Contains(parts, strings.TrimPrefix(name, "kube-")))
}

// quotesWebhook reports whether the symptom names a webhook that the evidence blames.
func quotesWebhook(e, f plan.Finding) bool {
	return slices.ContainsFunc(e.Condition().Peers(), func(webhook string) bool { return quotes(f, webhook) })
}

// quotesAPI reports whether the symptom names the group and version of the APIService in the evidence.
func quotesAPI(e, f plan.Finding) bool {
	version, group, named := strings.Cut(e.Subject, ".")
	return named && quotes(f, group+"/"+version)
}

// workloadNamespace returns the namespace of a subject such as "Deployment kube-system/coredns", or else "".
func workloadNamespace(f plan.Finding) string {
	kind, name, _ := strings.Cut(f.Subject, " ")
	if kind != "Deployment" && kind != "DaemonSet" && kind != "StatefulSet" {
		return ""
	}
	return path.Dir(name)
}

// inNamespace reports whether the symptom is about a workload in one of the namespaces that the evidence is about.
func inNamespace(e, f plan.Finding) bool {
	return e.Subject != "" && slices.Contains(strings.Split(e.Subject, ","), workloadNamespace(f))
}

// isPodTraffic reports whether a finding is a failed probe from a Pod or to a Pod.
func isPodTraffic(f plan.Finding) bool {
	return f.Is(condition.PodsUnreachable, condition.ClusterIPUnreachable)
}

// unreachedPeers returns, for each node, the nodes whose Pods it cannot reach.
func unreachedPeers(findings []plan.Finding) map[string][]string {
	peers := map[string][]string{}
	for _, f := range findings {
		if f.Is(condition.PodsUnreachable) {
			peers[f.Host] = append(peers[f.Host], f.Peer)
		}
	}
	return peers
}

// onPodPath links a failed probe from a Pod to evidence on a node at either end. The node behind a Service is unknown,
// so a failed probe of a Service is linked to the nodes that the same Pod cannot reach directly.
func onPodPath(findings []plan.Finding) link {
	peers := unreachedPeers(findings)
	return func(e, f plan.Finding) bool {
		if f.Is(condition.PodsUnreachable) {
			return e.Host == f.Host || e.Host == f.Peer
		}
		return isPodTraffic(f) && (e.Host == f.Host || slices.Contains(peers[f.Host], e.Host))
	}
}

// capturesTarget reports whether a host's own network contains the address that its Pods cannot reach.
func capturesTarget(e, f plan.Finding) bool {
	target, _ := netip.ParseAddr(f.Subject) // no prefix contains an invalid address
	return e.Host == f.Host && isPodTraffic(f) && slices.ContainsFunc(e.Condition().Peers(), func(network string) bool {
		p, _ := netip.ParsePrefix(network)
		return p.Contains(target)
	})
}
