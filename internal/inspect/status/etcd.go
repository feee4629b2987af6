package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster"
	etcdcomponent "github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// noQuorum explains how a lost etcd quorum affects the API server.
const noQuorum = ". Without a quorum the API server rejects writes and may not respond"

// quota names the etcd database size limit in messages.
const quota = "its quota; etcd rejects writes once the quota is reached"

func (v *statusData) addEtcdFindings(f *findingList, e EtcdStatus) {
	switch e.Quorum {
	case Unhealthy:
		f.fail("", "etcd: "+e.Text()+noQuorum,
			"Bring the unhealthy members back: start their hosts, then fix the problems reported for each member. "+
				"Do not delete their data: it is the only copy. If most members are permanently lost, run "+
				"\"kubewright etcd recover --from HOST\"")
	case Unknown:
		remedy := "Bring the unreachable hosts back"
		if slices.ContainsFunc(e.Members, func(m MemberStatus) bool { return m.State == Unhealthy && m.ID != "" }) {
			remedy += ". If they are permanently lost and no API server responds, run \"kubewright etcd recover " +
				"--from HOST\""
		}
		f.fail("", "etcd: "+e.Text(), remedy)
	}
	main := v.cluster.MainEtcd()
	commands := " " + freeSpace(main, e) // shown only once, since the commands cover all etcd members
	for _, m := range e.Members {
		switch {
		case v.unreachable(m.Host) != "": // the unreachable host is already reported
		case m.State == Unknown:
			f.fail(m.Host, "the state of the etcd member is unknown: "+m.Why, applyRepairs)
		case m.State == Unhealthy && m.ID != "" && e.Quorum == Unhealthy: // the member is waiting for a quorum
		case m.State == Unhealthy:
			f.fail(m.Host, "the etcd member is unhealthy: "+m.Why, v.podRemedy(m.Host, main.Name))
		case m.nearlyFull():
			f.warn(m.Host, fmt.Sprintf("the etcd database has reached %d%% of %s", m.Size*100/m.Quota, quota),
				"Find out what fills the database (events, CRDs, Helm release Secrets), or raise etcd.quota in the "+
					"cluster file."+commands)
			commands = ""
		}
	}
	for _, a := range e.Alarms {
		message, kind := "etcd has raised the alarm "+a, plan.Kind("")
		if a == "NOSPACE" {
			message, kind = "etcd is full and rejects writes (alarm NOSPACE)", plan.KindFull
		}
		f.failWithKind(kind, "", message, alarmRemedy(main, e))
	}
}

// alarmRemedy returns the remedy for the alarms of an etcd cluster that Kubewright manages.
func alarmRemedy(of cluster.EtcdCluster, e EtcdStatus) string {
	if slices.Contains(e.Alarms, "CORRUPT") {
		return etcdcomponent.CorruptRemedy
	}
	return "Run \"kubewright apply\" to compact and defragment the database and disarm the alarm; if live data " +
		"fills it, raise etcd.quota first. You can also do this manually. " + freeSpace(of, e)
}

// freeSpace returns the commands that reclaim the space used by old revisions. They use a healthy member if there is
// one.
func freeSpace(of cluster.EtcdCluster, e EtcdStatus) string {
	on := of.Hosts[0]
	for _, m := range e.Members {
		h := slices.IndexFunc(of.Hosts, func(h v1alpha1.Host) bool { return h.Name == m.Host })
		if h >= 0 && m.State == Healthy {
			on = of.Hosts[h]
			break
		}
	}
	return "To compact and defragment the database, run as root on " + on.Name + ":\n" + etcdcomponent.FreeSpace(of, on)
}

// addExternalEtcdFindings reports problems of an external etcd, which Kubewright never repairs.
func (v *statusData) addExternalEtcdFindings(f *findingList, e EtcdStatus) {
	commands := etcdcomponent.ExternalRemedy(v.cluster.Etcd.External, e.Alarms)
	// shown only once, since the commands cover all etcd members
	nearlyFull := "Find out what fills the database. " + commands
	if len(e.Alarms) > 0 {
		nearlyFull = "Find out what fills the database"
	}
	switch e.Quorum {
	case Unhealthy:
		f.fail("", "etcd: "+e.Text()+noQuorum, "Repair the external etcd, or the network path to it from the "+
			"control planes; etcd.external in the cluster file lists its endpoints")
	case Unknown:
		f.fail("", "etcd: "+e.Text(), "Bring the unreachable control planes back")
	}
	for _, m := range e.Members {
		unhealthy := fmt.Sprintf("external etcd is unhealthy at %s, %s", m.Host, m.Why)
		switch {
		case m.State == Unhealthy && e.Quorum == Healthy:
			f.fail("", unhealthy,
				"Repair this member or the network path to it; meanwhile the API servers use the other endpoints")
		case m.State == Unhealthy:
			f.fail("", unhealthy, "Check the log of this member on the machine that runs it")
		case m.nearlyFull():
			f.warn("",
				fmt.Sprintf("the database of the external etcd at %s has reached %d%% of %s",
					m.Host, m.Size*100/m.Quota, quota),
				nearlyFull)
			nearlyFull = "Find out what fills the database"
		}
	}
	for _, a := range e.Alarms {
		f.fail("", "external etcd has raised the alarm "+a, commands)
	}
}

// addEventsEtcdFindings reports problems of the separate etcd cluster that stores Events. The API keeps working without
// it.
func (v *statusData) addEventsEtcdFindings(f *findingList, e EtcdStatus) {
	of := v.cluster.EventsEtcd()
	switch e.Quorum {
	case Unhealthy:
		f.fail("", "etcd for events: "+e.Text()+". Without a quorum no events are stored. Everything else keeps "+
			"working, but a restarted API server starts only if a member of this etcd responds",
			"Bring the unhealthy members back: start their hosts, then fix the problems reported for each member. "+
				"If most members are permanently lost, run \"kubewright etcd recover --events --from HOST\", or "+
				"remove etcd.events from the cluster file and apply; only events are lost")
	case Unknown:
		f.fail("", "etcd for events: "+e.Text(), "Bring the unreachable hosts back")
	}
	for _, m := range e.Members {
		switch {
		case v.unreachable(m.Host) != "": // the unreachable host is already reported
		case m.State == Unhealthy && (m.ID == "" || e.Quorum != Unhealthy):
			f.fail(m.Host, "the member of the etcd for events is unhealthy: "+m.Why, v.podRemedy(m.Host, of.Name))
		case m.State == Healthy && m.nearlyFull():
			f.warn(m.Host,
				fmt.Sprintf("the database of the etcd for events has reached %d%% of %s", m.Size*100/m.Quota, quota),
				"Find out what creates so many events, or raise etcd.quota in the cluster file")
		}
	}
	for _, a := range e.Alarms {
		f.fail("", "etcd for events has raised the alarm "+a, alarmRemedy(of, e))
	}
}

// EtcdStatus describes the state of an etcd cluster.
type EtcdStatus struct {
	// External is true for an external etcd. Its members are then its endpoints, not hosts of the cluster.
	External bool           `json:"external,omitempty"`
	Members  []MemberStatus `json:"members"`
	// Quorum is healthy if etcd accepts writes, and unhealthy if it cannot.
	Quorum Health `json:"quorum"`
	// Voters is the number of voting members, and Healthy the number of those known to be healthy. MayFail is how many
	// more can fail without losing the quorum.
	Voters  int `json:"voters"`
	Healthy int `json:"healthy"`
	MayFail int `json:"mayFail"`
	// Alarms lists the active alarms, such as "NOSPACE" and "CORRUPT".
	Alarms []string `json:"alarms,omitempty"`
}

// MemberStatus describes the state of an etcd member on a host, or at an endpoint of an external etcd.
type MemberStatus struct {
	Host    string `json:"host"` // the endpoint, for an external etcd
	State   Health `json:"state"`
	Why     string `json:"why,omitempty"`
	ID      string `json:"id,omitempty"`
	Version string `json:"version,omitempty"`
	Leader  bool   `json:"leader,omitempty"`
	Learner bool   `json:"learner,omitempty"`
	// Size and Quota are the current and maximum size of the database, in bytes.
	Size  int64 `json:"size,omitempty"`
	Quota int64 `json:"quota,omitempty"`
}

// nearlyFull reports whether the member's database exceeds 80 % of its quota.
func (m MemberStatus) nearlyFull() bool { return m.Quota > 0 && m.Size > m.Quota/10*8 }

// etcd returns the status of an etcd cluster. Each member is reported by its own host.
func (v *statusData) etcd(e cluster.EtcdCluster) EtcdStatus {
	s := EtcdStatus{Members: []MemberStatus{}, Quorum: Unknown, Voters: len(e.Hosts)}
	unhealthy := 0
	for _, h := range e.Hosts {
		m := MemberStatus{Host: h.Name, State: Unknown, Why: v.unreachable(h.Name)}
		var said etcd.Status
		if m.Why == "" {
			m.Why = v.found[h.Name].Get(etcdcomponent.Report(e, h).ID(), &said)
		}
		if m.Why == "" && said.ID == "" {
			m.State, m.Why = Unhealthy, said.Unhealthy
			if p := v.program(h.Name, e.Name); p.State == Unhealthy {
				m.Why = p.Why // the static Pod's problem is more informative than a connection error
			}
		}
		if said.ID != "" {
			m.State, m.Why = Healthy, ""
			m.ID, m.Version, m.Learner, m.Size, m.Quota = said.ID, said.Version, said.Learner, said.Size, said.Quota
			m.Leader = said.Leader == said.ID
			s.Alarms = slices.Compact(slices.Sorted(slices.Values(append(s.Alarms, said.Alarms...))))
			switch {
			case said.Leader == "":
				m.State, m.Why = Unhealthy, "the member has no leader, so it is not part of a quorum"
			case said.Unhealthy != "":
				m.State, m.Why = Unhealthy, said.Unhealthy
			}
			// A member of the quorum has the most reliable etcd member list. A learner returns no list.
			if s.Quorum != Healthy && !said.Learner {
				s.Voters = len(said.Members) - count(said.Members, func(m etcd.Member) bool { return m.Learner })
			}
			if m.State == Healthy && !m.Learner {
				s.Quorum = Healthy
				s.Healthy++
			}
		}
		if m.State == Unhealthy && !m.Learner {
			unhealthy++
		}
		s.Members = append(s.Members, m)
	}
	needed := quorum.Majority(s.Voters)
	if s.Quorum != Healthy && s.Voters-unhealthy < needed { // no quorum even if all unknown members were healthy
		s.Quorum = Unhealthy
	}
	s.MayFail = max(0, s.Healthy-needed)
	return s
}

// externalEtcd returns the status of an external etcd as seen from the control planes. An endpoint is unhealthy if any
// control plane cannot reach it, even if others can.
func (v *statusData) externalEtcd() EtcdStatus {
	endpoints := v.cluster.Etcd.External.Endpoints
	s := EtcdStatus{External: true, Members: []MemberStatus{}, Quorum: Unknown, Voters: len(endpoints)}
	said, unhealthy, queryError := map[string]etcd.Server{}, map[string][]string{}, ""
	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		var servers []etcd.Server
		why := v.unreachable(h.Name)
		if why == "" {
			why = v.found[h.Name].Get(etcdcomponent.ExternalReport(v.cluster).ID(), &servers)
		}
		if why != "" {
			queryError = h.Name + ": " + why
		}
		for _, one := range servers {
			if known, is := said[one.URL]; !is || known.ID == "" || known.Unhealthy != "" && one.ID != "" {
				said[one.URL] = one
			}
			if one.Unhealthy != "" {
				unhealthy[one.URL] = append(unhealthy[one.URL], h.Name+": "+one.Unhealthy)
			} else {
				s.Quorum = Healthy
			}
			s.Alarms = slices.Compact(slices.Sorted(slices.Values(append(s.Alarms, one.Alarms...))))
		}
	}
	for _, url := range endpoints {
		one, is := said[url]
		m := MemberStatus{
			Host: url, State: Healthy, ID: one.ID, Version: one.Version, Leader: one.ID != "" && one.ID == one.Leader,
			Size: one.Size, Quota: one.Quota,
		}
		switch {
		case !is:
			m.State, m.Why = Unknown, queryError
		case len(unhealthy[url]) > 0:
			m.State, m.Why = Unhealthy, "queried from "+strings.Join(unhealthy[url], "; from ")
		default:
			s.Healthy++
		}
		s.Members = append(s.Members, m)
	}
	if s.Quorum != Healthy && len(said) == len(endpoints) {
		s.Quorum = Unhealthy
	}
	return s
}

// Text returns a one-line summary, such as "3 of 3 members are healthy; 1 may fail".
func (e EtcdStatus) Text() string {
	if e.External { // only the user knows how many other members exist and how many may fail
		known := fmt.Sprintf("external; %d of %d endpoints are healthy from all reachable control planes",
			e.Healthy, e.Voters)
		switch e.Quorum {
		case Unhealthy:
			return known + ", and none has a quorum"
		case Unknown:
			return known + "; the others are unknown"
		}
		return known
	}
	unknown := count(e.Members, func(m MemberStatus) bool { return m.State == Unknown })
	known := fmt.Sprintf("%d of %d members are healthy", e.Healthy, e.Voters)
	if unknown > 0 {
		known += fmt.Sprintf(", %d unknown", unknown)
	}
	switch {
	case e.Quorum == Unhealthy:
		return fmt.Sprintf("no quorum: %s; a quorum needs %d", known, quorum.Majority(e.Voters))
	case e.Quorum == Unknown:
		return fmt.Sprintf("quorum unknown: %s; a quorum needs %d", known, quorum.Majority(e.Voters))
	case e.MayFail == 0:
		return known + "; none of them may fail"
	}
	return fmt.Sprintf("%s; %d may fail", known, e.MayFail)
}
