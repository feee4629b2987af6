package dashboard

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation/overview"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// hostsView holds the details of all hosts, which the page shows one at a time.
type hostsView struct {
	Section section
	Hosts   []*host
}

// host describes a host of the cluster file, or a node that is not in that file.
type host struct {
	Name string
	// Tone is the worst among the parts and the findings.
	Tone tone
	// Identity and Machine are one line each.
	Identity, Machine string
	// Addresses holds the addresses by which the search finds the host, separated by spaces.
	Addresses string
	Parts     []state
	Findings  []finding

	// group is the title of the host's tiles. It is empty if the host appears only as a control plane or etcd member.
	group string
}

func (h *host) addPart(s state) {
	h.Parts = append(h.Parts, s)
	h.Tone = worst(h.Tone, s.Tone)
}

// hostIndex holds hosts in order and by name.
type hostIndex struct {
	list   []*host
	byName map[string]*host
}

func (x *hostIndex) add(h *host) {
	x.list = append(x.list, h)
	x.byName[h.Name] = h
}

// get returns a host, which it adds if the cluster file lacks it.
func (x *hostIndex) get(name string) *host {
	if x.byName[name] == nil {
		x.add(&host{Name: name, Tone: neutral, Identity: notInFile, group: notInFile})
	}
	return x.byName[name]
}

const notInFile = "Not in the cluster file"

// describeHosts sorts everything that a status knows by host.
func describeHosts(s overview.Status) []*host {
	hosts := hostIndex{byName: map[string]*host{}}
	for _, h := range s.Hosts {
		hosts.add(&host{Name: h.Name, Tone: neutral, Identity: identityText(h), Machine: machineText(h),
			Addresses: strings.Join(append([]string{h.Address}, h.InternalAddresses...), " "), group: groupOf(h)})
	}

	for _, n := range s.Nodes {
		detail := joinFacts(n.Version, strings.Replace(n.Runtime, "://", " ", 1))
		hosts.get(n.Name).addPart(stateOf("Node", n.Result, detail))
	}
	for _, p := range s.ControlPlanes {
		for _, program := range programsOf(p) {
			hosts.get(p.Host).addPart(program)
		}
	}
	hosts.addMembers("etcd", s.Etcd)
	if s.EtcdEvents != nil {
		hosts.addMembers("etcd for events", *s.EtcdEvents)
	}
	for _, b := range s.Endpoint.Balancers {
		hosts.get(b.Host).addPart(stateOf("API load balancer", b.Result, ""))
	}

	for _, f := range s.Findings {
		if f.Host != "" {
			h := hosts.get(f.Host)
			h.Findings = append(h.Findings, findingOf(f))
			h.Tone = worst(h.Tone, findingTone(f))
		}
	}
	return hosts.list
}

func (x *hostIndex) addMembers(name string, e status.EtcdStatus) {
	if e.External {
		return
	}
	for _, m := range e.Members {
		detail := joinFacts(m.Version, report.MemberRole(m), report.MemberDatabase(m))
		x.get(m.Host).addPart(stateOf(name, m.Result, detail))
	}
}

func programsOf(p status.ControlPlaneStatus) []state {
	return []state{
		stateOf("API server", p.APIServer.Result, p.APIServer.Version),
		stateOf("Controller manager", p.ControllerManager.Result, p.ControllerManager.Version),
		stateOf("Scheduler", p.Scheduler.Result, p.Scheduler.Version),
	}
}

func groupOf(h overview.Host) string {
	isWorker := slices.Contains(h.Roles, v1alpha1.Worker)
	switch {
	case isWorker && h.Pool != "":
		return "Pool " + h.Pool
	case isWorker:
		return "No pool"
	case slices.Contains(h.Roles, v1alpha1.ControlPlane), slices.Contains(h.Roles, v1alpha1.Etcd):
		return ""
	}
	return "Other roles"
}

func identityText(h overview.Host) string {
	roles := strings.Join(lists.Map(h.Roles, func(r v1alpha1.Role) string { return string(r) }), ", ")
	if h.Pool == "" {
		return joinFacts(h.Address, roles)
	}
	return joinFacts(h.Address, roles, "pool "+h.Pool)
}

func machineText(h overview.Host) string {
	if h.Kernel == "" { // the host is unreachable
		return ""
	}
	return joinFacts(h.OS, "Linux "+h.Kernel, h.Arch,
		words.Count(h.CPUs, "CPU"), ui.Bytes(int64(h.Memory))+" of memory")
}

// joinFacts joins short texts in one line. It omits those that are empty, or the dash of an empty table cell.
func joinFacts(facts ...string) string {
	return strings.Join(slices.DeleteFunc(facts, func(f string) bool { return f == "" || f == "-" }), " · ")
}
