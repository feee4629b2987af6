package etcd

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/manual"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Guard returns the findings that forbid starting etcd members. It ensures that a second etcd cluster is never
// bootstrapped in place of one that exists or once existed: members with empty data directories form a new cluster as
// soon as a majority of them agree, and that cluster has none of the old data. hosts holds the facts of the reachable
// hosts by name, including hosts that were removed from the cluster file.
//
// None of these findings can be overridden (plan.Finding.Loss). Starting empty members while others may exist creates a
// second cluster, and the resulting loss cannot be stated in advance. If a cluster exists but has no quorum, etcd
// rejects membership changes, so no member could join anyway. "etcd recover" handles that case and reports what it
// loses.
func Guard(c *cluster.Cluster, e cluster.EtcdCluster, hosts map[string]facts.Host) []plan.Finding {
	g := guard{cluster: c, etcd: e, members: e.Hosts, hosts: hosts}
	return withClusterPrefix(e, g.problems())
}

// withClusterPrefix prefixes the messages of findings about the events etcd, to distinguish them from findings about
// the main etcd.
func withClusterPrefix(e cluster.EtcdCluster, problems []plan.Finding) []plan.Finding {
	if e.Events() {
		for i := range problems {
			problems[i].Message = "events etcd: " + problems[i].Message
		}
	}
	return problems
}

// problems runs the checks that fit the state of the etcd cluster: bootstrapped, new, or partly bootstrapped.
func (g guard) problems() []plan.Finding {
	if g.formed() {
		return g.checkBootstrapped()
	}
	if problems := g.checkAllReachable(); len(problems) > 0 {
		return problems
	}
	if len(g.withData()) == 0 {
		return g.checkForeignManifests()
	}

	if !g.hasCA() {
		return []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf("%s etcd data, but no reachable host has a cluster CA",
				subjectHas(g.withData())),
			Remedy: "The data belongs to a damaged cluster or to a different one. Restore /etc/kubernetes/pki on a " +
				"control plane node, or move the data away if it is no longer needed"}}
	}
	return g.checkInterruptedBootstrap()
}

// guard holds the inputs of Guard.
type guard struct {
	cluster *cluster.Cluster
	members []v1alpha1.Host
	hosts   map[string]facts.Host
	etcd    cluster.EtcdCluster
}

// formed reports whether any host has recorded that the cluster was bootstrapped.
func (g guard) formed() bool {
	for _, f := range g.hosts {
		if f.Kubernetes.FormedOf(g.etcd.Name) {
			return true
		}
	}
	return false
}

// hasCA reports whether any host has a CA.
func (g guard) hasCA() bool {
	for _, f := range g.hosts {
		if len(f.Kubernetes.CAs) > 0 {
			return true
		}
	}
	return false
}

// withData returns the hosts whose members have data, in the order of the cluster file.
func (g guard) withData() []string {
	return cluster.Names(lists.Filter(g.members, func(h v1alpha1.Host) bool {
		return g.hosts[h.Name].Kubernetes.EtcdOf(g.etcd.Name).Data
	}))
}

// initial returns the sorted names of the founding members, according to the members that have data. It returns nil if
// none of them has an --initial-cluster.
func (g guard) initial() []string {
	names := map[string]bool{}
	for _, f := range g.hosts {
		if !f.Kubernetes.EtcdOf(g.etcd.Name).Data || f.Kubernetes.EtcdOf(g.etcd.Name).InitialCluster == "" {
			continue
		}
		for m := range strings.SplitSeq(f.Kubernetes.EtcdOf(g.etcd.Name).InitialCluster, ",") {
			name, _, _ := strings.Cut(m, "=")
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// checkBootstrapped returns the findings for a cluster that has been bootstrapped. A member without data must join the
// existing members, and can do so only while they have quorum.
func (g guard) checkBootstrapped() []plan.Finding {
	in := MembershipInput{Cluster: g.cluster, Etcd: g.etcd, Hosts: g.hosts}
	problems := append(g.checkPorts(), splitBrain(in)...)
	quorumHost, _ := changeHost(in)
	hasQuorum := quorumHost != "" // on a host in the cluster file
	if !hasQuorum && g.removedHostWithQuorum() != "" {
		return []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf(
				"etcd runs on %s, which was removed from the cluster file, and no host in the file has a member "+
					"with quorum", g.removedHostWithQuorum()),
			Remedy: "Keep at least one current etcd member in the cluster file until the new members have joined"}}
	}

	for _, name := range g.candidateHosts() {
		if e := g.hosts[name].Kubernetes.EtcdOf(g.etcd.Name); g.movesData(e) {
			problems = append(problems, plan.Finding{Host: name, Severity: plan.Error,
				Message: fmt.Sprintf(
					"the etcd member has its data in %s, but the cluster file sets %s: the member would start with "+
						"an empty data directory", e.DataDir, g.etcd.DataDir),
				Remedy: "Set " + g.etcd.Field + ".dataDir: " + e.DataDir})
		}
	}

	for _, h := range g.members {
		f, answered := g.hosts[h.Name]
		switch {
		case g.movesData(f.Kubernetes.EtcdOf(g.etcd.Name)): // reported above
		case f.Mounts.Unmounted(g.etcd.DataDir): // its data is unknown; package mounts blocks the host
		case !answered || f.Kubernetes.EtcdOf(g.etcd.Name).Log || hasQuorum:
			// The host is not touched, its member has data, or there is a quorum that the member can join.
		case f.Kubernetes.FormedOf(g.etcd.Name) || slices.Contains(g.initial(), h.Name):
			// The host had a member: it has the bootstrap marker, or is one of the founding members.
			problems = append(problems, plan.Finding{Host: h.Name, Severity: plan.Error,
				Message: "the etcd member has lost its data, and no reachable member has quorum: starting it with " +
					"an empty data directory would form a second cluster",
				Remedy: "Restore the quorum of the other members first; this member is then removed and rejoins" +
					g.recoverHint()})
		default:
			problems = append(problems, plan.Finding{Host: h.Name, Severity: plan.Error,
				Message: "cannot add an etcd member: no reachable member has quorum",
				Remedy:  "Restore the quorum of the other members first" + g.recoverHint()})
		}
	}
	return problems
}

// candidateHosts returns all hosts that may have a member: the etcd hosts in the order of the cluster file, followed by
// all other reachable hosts sorted by name, because members may be moving off those.
func (g guard) candidateHosts() []string {
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(g.hosts)), g.etcd.HasHost)
	return append(cluster.Names(g.members), others...)
}

// movesData reports whether a member's data directory differs from the one in the cluster file.
func (g guard) movesData(e facts.Etcd) bool {
	return e.Data && e.DataDir != "" && e.DataDir != g.etcd.DataDir
}

// checkPorts returns a finding for each port of the running members that the cluster file would change. Peers reach a
// member at the URL it was added with, and API servers at the URL in their flags, so a port would have to change
// everywhere at once. If no member matches the cluster file, the file has changed. If only some members differ, they
// were changed by hand and are repaired.
func (g guard) checkPorts() []plan.Finding {
	var problems []plan.Finding
	for _, setting := range []struct {
		name string
		want int
		url  func(facts.Etcd) string
	}{
		{"clientPort", g.etcd.ClientPort, func(e facts.Etcd) string { return e.ClientURL }},
		{"peerPort", g.etcd.PeerPort, func(e facts.Etcd) string { return e.PeerURL }},
	} {
		currentPort := ""
		currentHost := ""
		anyMatches := false
		for _, name := range g.candidateHosts() {
			e := g.hosts[name].Kubernetes.EtcdOf(g.etcd.Name)
			port := portOf(setting.url(e))
			anyMatches = anyMatches || port == strconv.Itoa(setting.want)
			if port != "" && e.Log && currentHost == "" { // the first member with data serves as the example
				currentPort = port
				currentHost = name
			}
		}

		if currentHost != "" && !anyMatches {
			field := g.etcd.Field + "." + setting.name
			problems = append(problems, plan.Finding{Severity: plan.Error,
				Message: fmt.Sprintf(
					"%s cannot be changed on an existing cluster: the current value is %s (on %s), but the cluster "+
						"file sets %d; peers and API servers reach each member on the port that it was added with",
					field, currentPort, currentHost, setting.want),
				Remedy: fmt.Sprintf("Set %s: %s. If the port was changed by hand on %s, revert that change",
					field, currentPort, currentHost)})
		}
	}
	return problems
}

// portOf returns the port of a URL, or "" if it has none.
func portOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Port()
}

// recoverHint returns a sentence that suggests "etcd recover" from a reachable host with usable member data, for the
// case that the other members are permanently lost. For the main etcd, it also refers to the manual, which covers the
// case that there is no such host.
func (g guard) recoverHint() string {
	guide := ". " + manual.SeeDisasters
	if g.etcd.Events() {
		guide = ""
	}
	for _, h := range g.members {
		if e := g.hosts[h.Name].Kubernetes.EtcdOf(g.etcd.Name); e.Log && !e.Learner && !e.RolledBack {
			return fmt.Sprintf(
				". If they are permanently lost, \"kubewright etcd recover%s --from %s\" rebuilds etcd from the "+
					"data on %s%s",
				recoverFlag(g.etcd), h.Name, h.Name, guide)
		}
	}
	return guide
}

// recoverFlag returns the flag of "etcd recover" that selects e, with a leading space, or "" for the main etcd.
func recoverFlag(e cluster.EtcdCluster) string {
	if e.Events() {
		return " --events"
	}
	return ""
}

// removedHostWithQuorum returns a host that was removed from the cluster file and runs a member with quorum, or "" if
// there is none.
func (g guard) removedHostWithQuorum() string {
	return lists.First(slices.Sorted(maps.Keys(g.hosts)), func(name string) bool {
		return g.cluster.Host(name) == nil && g.hosts[name].Kubernetes.EtcdOf(g.etcd.Name).Quorum
	})
}

// checkAllReachable blocks the bootstrap of a new cluster unless the hosts of all members are reachable.
func (g guard) checkAllReachable() []plan.Finding {
	var unreachable []string
	for _, h := range g.members {
		if _, answered := g.hosts[h.Name]; !answered {
			unreachable = append(unreachable, h.Name)
		}
	}

	if len(unreachable) == 0 {
		return nil
	}
	return []plan.Finding{{Severity: plan.Error,
		Message: fmt.Sprintf(
			"cannot bootstrap etcd: %s unreachable, and may already hold the data of an existing cluster",
			subjectIs(unreachable)),
		Remedy: "Make all etcd hosts reachable, or remove the unreachable ones from the cluster file"}}
}

// checkForeignManifests blocks the bootstrap if no member has data and an etcd host has static Pod manifests that
// Kubewright did not write.
func (g guard) checkForeignManifests() []plan.Finding {
	// If there is a CA, Kubewright wrote the manifests: it installs CAs first. The events etcd leaves this check to the
	// guard of the main etcd.
	if g.hasCA() || g.etcd.Events() {
		return nil
	}

	var problems []plan.Finding
	for _, h := range g.members {
		if m := g.hosts[h.Name].Kubernetes.Manifests; len(m) > 0 {
			problems = append(problems, plan.Finding{Severity: plan.Error,
				Message: fmt.Sprintf(
					"%s has static Pod manifests (%s), but no reachable host has a cluster CA",
					h.Name, strings.Join(slices.Sorted(maps.Keys(m)), ", ")),
				Remedy: "The manifests belong to a damaged cluster or to a different one. Restore " +
					"/etc/kubernetes/pki on a control plane node, or move the manifests away if they are no " +
					"longer needed"})
		}
	}
	return problems
}

// checkInterruptedBootstrap ensures that an interrupted bootstrap resumes with the members that it started with.
func (g guard) checkInterruptedBootstrap() []plan.Finding {
	wanted := cluster.Names(g.members)
	slices.Sort(wanted)
	founders := g.initial()
	if len(founders) == 0 || slices.Equal(founders, wanted) {
		return nil
	}
	return []plan.Finding{{Severity: plan.Error,
		Message: fmt.Sprintf(
			"an unfinished bootstrap started etcd on %s, but the cluster file now puts etcd on %s",
			joinWithAnd(founders), joinWithAnd(wanted)),
		Remedy: "Restore the original etcd hosts in the cluster file until the cluster is bootstrapped, or start " +
			"over with \"kubewright reset\""}}
}

func subjectHas(names []string) string { return subjectWithVerb(names, "has", "have") }
func subjectIs(names []string) string  { return subjectWithVerb(names, "is", "are") }

func subjectWithVerb(names []string, one, more string) string {
	return joinWithAnd(names) + " " + words.Plural(len(names), one, more)
}

func joinWithAnd(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
