package etcd

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
)

// Guard says why members may not be started, so that no second cluster is ever made over one that exists or once
// existed. Members that start with an empty data directory form a new cluster by themselves as soon as most of them
// agree: what was there before would be lost to it. hosts are those that answered, by name: of the file, and those that
// left it.
//
// None of it can be overridden (plan.Finding.Loss). To start empty members although others may exist is a second
// cluster, whose price nobody can name; where a cluster exists without a quorum, no member could come, since etcd
// changes nothing then. "etcd recover" is for that, and says what it loses itself.
func Guard(c *cluster.Cluster, e cluster.EtcdCluster, hosts map[string]facts.Host) []plan.Finding {
	g := guard{cluster: c, etcd: e, members: e.Hosts, hosts: hosts}
	return told(e, g.problems())
}

// told are problems with members of a cluster of etcd. Where it is not the main one, they say so.
func told(e cluster.EtcdCluster, problems []plan.Finding) []plan.Finding {
	if e.Events() {
		for i := range problems {
			problems[i].Message = "etcd for events: " + problems[i].Message
		}
	}
	return problems
}

func (g guard) problems() []plan.Finding {
	if g.formed() {
		return g.runningHosts()
	}
	if problems := g.unknown(); len(problems) > 0 {
		return problems
	}
	if len(g.withData()) == 0 {
		return g.foreign()
	}
	if !g.hasCA() {
		return []plan.Finding{{Blocks: true,
			Message: fmt.Sprintf("%s data of etcd, and no host that answered has a CA of a cluster",
				have(g.withData())),
			Remedy: "It is of a cluster that is damaged, or of another one: bring back /etc/kubernetes/pki on a " +
				"control plane, or move the data away if nobody " +
				"needs it"}}
	}
	return g.begun()
}

// guard is what is asked.
type guard struct {
	cluster *cluster.Cluster
	members []v1alpha1.Host
	hosts   map[string]facts.Host
	etcd    cluster.EtcdCluster
}

// formed says whether any host remembers that the cluster was bootstrapped.
func (g guard) formed() bool {
	for _, f := range g.hosts {
		if f.Kubernetes.FormedOf(g.etcd.Name) {
			return true
		}
	}
	return false
}

// hasCA says whether any host has a CA.
func (g guard) hasCA() bool {
	for _, f := range g.hosts {
		if len(f.Kubernetes.CAs) > 0 {
			return true
		}
	}
	return false
}

// withData are the members that have data, in the order of the file.
func (g guard) withData() []string {
	var list []string
	for _, h := range g.members {
		if g.hosts[h.Name].Kubernetes.EtcdOf(g.etcd.Name).Data {
			list = append(list, h.Name)
		}
	}
	return list
}

// initial are the names of the first members, as far as those that have data know, in order; nothing if none of them
// knows.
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

// runningHosts is for a cluster that was bootstrapped: a member that has no data comes to those that there are, and
// only to a quorum of them.
func (g guard) runningHosts() []plan.Finding {
	in := MembershipInput{Cluster: g.cluster, Etcd: g.etcd, Hosts: g.hosts}
	problems := append(g.ports(), splitBrain(in)...)
	changeHost, _ := changeHost(in)
	if changeHost == "" && g.elsewhere() != "" {
		return []plan.Finding{{Blocks: true,
			Message: fmt.Sprintf(
				"the cluster's etcd runs on %s, which left the cluster file, and no host in the file has a member "+
					"with quorum", g.elsewhere()),
			Remedy: "Keep at least one of its members in the file until the others have joined"}}
	}
	for _, name := range g.places() {
		if e := g.hosts[name].Kubernetes.EtcdOf(g.etcd.Name); g.movesData(e) {
			problems = append(problems, plan.Finding{Host: name, Blocks: true,
				Message: fmt.Sprintf(
					"its etcd member has its data in %s, and the file says %s: a member would start there with an "+
						"empty data directory", e.DataDir, g.etcd.DataDir),
				Remedy: "Say " + g.etcd.Field + ".dataDir: " + e.DataDir})
		}
	}
	for _, h := range g.members {
		f, answered := g.hosts[h.Name]
		switch {
		case g.movesData(f.Kubernetes.EtcdOf(g.etcd.Name)): // it is said
		case f.Mounts.Unmounted(g.etcd.DataDir): // its data is unknown; package mounts blocks the host
		case !answered || f.Kubernetes.EtcdOf(g.etcd.Name).Log || changeHost != "":
		case f.Kubernetes.FormedOf(g.etcd.Name) || slices.Contains(g.initial(), h.Name):
			problems = append(problems, plan.Finding{Host: h.Name, Blocks: true,
				Message: "the data of its etcd member is gone, and no reachable member has quorum: one with an empty " +
					"data directory would form a second cluster",
				Remedy: "Bring the others back first; then it is removed from the cluster and rejoins" +
					g.orRecover()})
		default:
			problems = append(problems, plan.Finding{Host: h.Name, Blocks: true,
				Message: "cannot add its etcd member: no reachable member has quorum",
				Remedy:  "Bring the others back first" + g.orRecover()})
		}
	}
	return problems
}

// places are all hosts that can have a member: those that shall, in the order of the file, and all others that
// answered, by name: members move away from those.
func (g guard) places() []string {
	var list []string
	for _, h := range g.members {
		list = append(list, h.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(g.hosts)) {
		if !g.etcd.Carries(name) {
			list = append(list, name)
		}
	}
	return list
}

// movesData says whether the data of a member is elsewhere than the file says.
func (g guard) movesData(e facts.Etcd) bool {
	return e.Data && e.DataDir != "" && e.DataDir != g.etcd.DataDir
}

// ports says which ports of members that live the file would change. Others find a member where it said that it is when
// it came, and API servers ask it where their own flags say: both would have to change everywhere at once. Where none
// of the members has what the file says, the file was changed; one that differs alone was changed by hand, and is
// repaired.
func (g guard) ports() []plan.Finding {
	var problems []plan.Finding
	for _, p := range []struct {
		name string
		want int
		is   func(facts.Etcd) string
	}{
		{"clientPort", g.etcd.ClientPort, func(e facts.Etcd) string { return e.ClientURL }},
		{"peerPort", g.etcd.PeerPort, func(e facts.Etcd) string { return e.PeerURL }},
	} {
		has, on, same := "", "", false
		for _, name := range g.places() {
			e := g.hosts[name].Kubernetes.EtcdOf(g.etcd.Name)
			is := portOf(p.is(e))
			same = same || is == strconv.Itoa(p.want)
			if is != "" && e.Log && on == "" {
				has, on = is, name
			}
		}
		if on != "" && !same {
			field := g.etcd.Field + "." + p.name
			problems = append(problems, plan.Finding{Blocks: true,
				Message: fmt.Sprintf(
					"%s cannot be changed on an existing cluster: it has %s (%s), and the file says %d; members and "+
						"API servers know each member by the port that it was added with", field, has, on, p.want),
				Remedy: fmt.Sprintf("Say %s: %s. If somebody changed it by hand on %s, put it back there", field, has,
					on)})
		}
	}
	return problems
}

// portOf is the port of a URL; nothing if it has none.
func portOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Port()
}

// orRecover names a host of the file that answers and has data of a member, of which the cluster can be made again if
// the others are lost for good; nothing if there is none.
func (g guard) orRecover() string {
	for _, h := range g.members {
		if e := g.hosts[h.Name].Kubernetes.EtcdOf(g.etcd.Name); e.Log && !e.Learner && !e.RolledBack {
			return fmt.Sprintf(
				". If they are gone for good, \"kubewright etcd recover%s --from %s\" goes on with what %s has",
				recovers(g.etcd), h.Name, h.Name)
		}
	}
	return ""
}

// recovers is the flag of "etcd recover" that says which.
func recovers(e cluster.EtcdCluster) string {
	if e.Events() {
		return " --events"
	}
	return ""
}

// elsewhere is a host that left the cluster file and has a member with a quorum; empty if there is none.
func (g guard) elsewhere() string {
	for _, name := range slices.Sorted(maps.Keys(g.hosts)) {
		if g.cluster.Host(name) == nil && g.hosts[name].Kubernetes.EtcdOf(g.etcd.Name).Quorum {
			return name
		}
	}
	return ""
}

// unknown is for a cluster that was never whole: all members have to be seen before any may be started.
func (g guard) unknown() []plan.Finding {
	var unreachable []string
	for _, h := range g.members {
		if _, answered := g.hosts[h.Name]; !answered {
			unreachable = append(unreachable, h.Name)
		}
	}
	if len(unreachable) == 0 {
		return nil
	}
	return []plan.Finding{{Blocks: true,
		Message: fmt.Sprintf(
			"%s not answer: etcd is bootstrapped only if the hosts of all members answer, since there may be a "+
				"cluster already", do(unreachable)),
		Remedy: "Make them reachable, or take them out of the cluster file"}}
}

// foreign is for members that have no data: only what Kubewright began may be there.
func (g guard) foreign() []plan.Finding {
	if g.hasCA() || g.etcd.Events() { // of the other it is said
		return nil // it began: CAs come before manifests
	}
	var problems []plan.Finding
	for _, h := range g.members {
		if m := g.hosts[h.Name].Kubernetes.Manifests; len(m) > 0 {
			problems = append(problems, plan.Finding{Blocks: true,
				Message: fmt.Sprintf(
					"%s has manifests of static Pods (%s), and no host that answered has a CA of a cluster",
					h.Name, strings.Join(slices.Sorted(maps.Keys(m)), ", ")),
				Remedy: "They are of a cluster that is damaged, or of another one: bring back /etc/kubernetes/pki on " +
					"a control plane, or move them away if nobody needs " +
					"them"})
		}
	}
	return problems
}

// begun is for a first run that was interrupted: it goes on with the members that it began with.
func (g guard) begun() []plan.Finding {
	var now []string
	for _, h := range g.members {
		now = append(now, h.Name)
	}
	slices.Sort(now)
	first := g.initial()
	if len(first) == 0 || slices.Equal(first, now) {
		return nil
	}
	return []plan.Finding{{Blocks: true,
		Message: fmt.Sprintf(
			"bootstrapping began with etcd on %s and was never completed, and the cluster file has etcd on %s now",
			and(first), and(now)),
		Remedy: "Put these hosts back into the file until the cluster is bootstrapped, or start over with " +
			"\"kubewright reset\""}}
}

func have(names []string) string { return verb(names, "has", "have") }
func do(names []string) string   { return verb(names, "does", "do") }

func verb(names []string, one, more string) string {
	if len(names) == 1 {
		return names[0] + " " + one
	}
	return and(names) + " " + more
}

func and(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
