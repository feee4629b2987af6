package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/manual"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	etcdcomponent "github.com/kubewright/kubewright/internal/component/etcd"
)

// noQuorum explains how a lost etcd quorum affects the API server.
const noQuorum = ". Without a quorum the API server rejects writes and may not respond"

// quota names the etcd database size limit in messages.
const quota = "its quota; etcd rejects writes once the quota is reached"

func (c *checker) addEtcdFindings() {
	if c.parts.Etcd.External {
		c.addExternalEtcdFindings(c.parts.Etcd)
	} else {
		c.addMainEtcdFindings(c.parts.Etcd)
	}
	if e := c.parts.EtcdEvents; e != nil {
		c.addEventsEtcdFindings(*e)
	}
}

func alarmReason(alarm string) condition.Reason {
	if alarm == "NOSPACE" {
		return condition.DatabaseFull
	}
	return condition.EtcdAlarm
}

// addMainEtcdFindings reports a lost or unknown quorum, unhealthy members, nearly full databases and alarms of the main
// etcd cluster, if Kubewright manages it.
func (c *checker) addMainEtcdFindings(e EtcdStatus) {
	main := c.cluster.MainEtcd()
	switch e.Quorum {
	case Unhealthy:
		c.failWith("", condition.New(condition.NoQuorum, main.Name, "etcd: "+e.Text()+noQuorum),
			"Bring the unhealthy members back: start their hosts, then fix the problems reported for each member. "+
				"Do not delete their data: it is the only copy. If most members are permanently lost, run "+
				"\"kubewright etcd recover --from HOST\". "+manual.SeeDisasters)
	case Unknown:
		remedy := "Bring the unreachable hosts back"
		// Only a member that has responded has an ID.
		respondsButUnhealthy := func(m MemberStatus) bool { return m.State == Unhealthy && m.ID != "" }
		if slices.ContainsFunc(e.Members, respondsButUnhealthy) {
			remedy += ". If they are permanently lost and no API server responds, run \"kubewright etcd recover " +
				"--from HOST\""
		}
		c.failWith("", condition.New(condition.QuorumUnknown, main.Name, "etcd: "+e.Text()),
			remedy+". "+manual.SeeDisasters)
	}

	commands := " " + freeSpace(main, e) // shown only once, since the commands cover all etcd members
	for _, m := range e.Members {
		switch {
		case c.unreachable(m.Host) != "": // the unreachable host is already reported
		case m.State == Unknown:
			c.failWith(m.Host, m.about(main.Name, "the state of the etcd member is unknown: "), applyRepairs)
		case m.State == Unhealthy && m.ID != "" && e.Quorum == Unhealthy: // the member is waiting for a quorum
		case m.State == Unhealthy:
			c.failWith(m.Host, m.about(main.Name, "the etcd member is unhealthy: "), c.podRemedy(m.Host, main.Name))
		case m.nearlyFull():
			c.warn(condition.DatabaseNearlyFull, m.Host,
				fmt.Sprintf("the etcd database has reached %d%% of %s", m.Size*100/m.Quota, quota),
				"Find out what fills the database (events, CRDs, Helm release Secrets), or raise etcd.quota in the "+
					"cluster file."+commands)
			commands = ""
		}
	}

	for _, a := range e.Alarms {
		message := "etcd has raised the alarm " + a
		if a == "NOSPACE" {
			message = "etcd is full and rejects writes (alarm NOSPACE)"
		}
		c.fail(alarmReason(a), "", message, alarmRemedy(main, e))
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
func freeSpace(etcdCluster cluster.EtcdCluster, e EtcdStatus) string {
	host := etcdCluster.Hosts[0]
	for _, m := range e.Members {
		i := slices.IndexFunc(etcdCluster.Hosts, func(h v1alpha1.Host) bool { return h.Name == m.Host })
		if i >= 0 && m.State == Healthy {
			host = etcdCluster.Hosts[i]
			break
		}
	}
	return "To compact and defragment the database, run as root on " + host.Name + ":\n" +
		etcdcomponent.FreeSpace(etcdCluster, host)
}

// addExternalEtcdFindings reports problems of an external etcd, which Kubewright never repairs.
func (c *checker) addExternalEtcdFindings(e EtcdStatus) {
	commands := etcdcomponent.ExternalRemedy(c.cluster.Etcd.External, e.Alarms)
	// The commands cover all etcd members, so they are shown with the alarms or, if there is no alarm, only with the
	// first member that is nearly full.
	nearlyFullRemedy := "Find out what fills the database. " + commands
	if len(e.Alarms) > 0 {
		nearlyFullRemedy = "Find out what fills the database"
	}

	switch e.Quorum {
	case Unhealthy:
		c.fail(condition.NoQuorum, "", "etcd: "+e.Text()+noQuorum,
			"Repair the external etcd, or the network path to it from the "+
				"control planes; etcd.external in the cluster file lists its endpoints")
	case Unknown:
		c.fail(condition.StateUnknown, "", "etcd: "+e.Text(), "Bring the unreachable control planes back")
	}

	for _, m := range e.Members {
		unhealthy := m.about(m.Host, "external etcd is unhealthy at "+m.Host+", ")
		switch {
		case m.State == Unhealthy && e.Quorum == Healthy:
			c.failWith("", unhealthy,
				"Repair this member or the network path to it; meanwhile the API servers use the other endpoints")
		case m.State == Unhealthy:
			c.failWith("", unhealthy, "Check the log of this member on the machine that runs it")
		case m.nearlyFull():
			c.warn(condition.DatabaseNearlyFull, "",
				fmt.Sprintf("the database of the external etcd at %s has reached %d%% of %s",
					m.Host, m.Size*100/m.Quota, quota),
				nearlyFullRemedy)
			nearlyFullRemedy = "Find out what fills the database"
		}
	}

	for _, a := range e.Alarms {
		c.fail(alarmReason(a), "", "external etcd has raised the alarm "+a, commands)
	}
}

// addEventsEtcdFindings reports problems of the separate etcd cluster that stores Events. The API keeps working without
// it.
func (c *checker) addEventsEtcdFindings(e EtcdStatus) {
	eventsEtcd := c.cluster.EventsEtcd()
	switch e.Quorum {
	case Unhealthy:
		message := "etcd for events: " + e.Text() + ". Without a quorum no events are stored. Everything else keeps " +
			"working, but a restarted API server starts only if a member of this etcd responds"
		c.failWith("", condition.New(condition.NoQuorum, eventsEtcd.Name, message),
			"Bring the unhealthy members back: start their hosts, then fix the problems reported for each member. "+
				"If most members are permanently lost, run \"kubewright etcd recover --events --from HOST\", or "+
				"remove etcd.events from the cluster file and apply; only events are lost")
	case Unknown:
		c.failWith("", condition.New(condition.QuorumUnknown, eventsEtcd.Name, "etcd for events: "+e.Text()),
			"Bring the unreachable hosts back")
	}

	for _, m := range e.Members {
		// Only a member that has responded has an ID. It gets no finding while it only waits for a quorum.
		awaitsQuorum := m.ID != "" && e.Quorum == Unhealthy
		switch {
		case c.unreachable(m.Host) != "": // the unreachable host is already reported
		case m.State == Unhealthy && !awaitsQuorum:
			c.failWith(m.Host, m.about(eventsEtcd.Name, "the member of the etcd for events is unhealthy: "),
				c.podRemedy(m.Host, eventsEtcd.Name))
		case m.State == Healthy && m.nearlyFull():
			c.warn(condition.DatabaseNearlyFull, m.Host,
				fmt.Sprintf("the database of the etcd for events has reached %d%% of %s", m.Size*100/m.Quota, quota),
				"Find out what creates so many events, or raise etcd.quota in the cluster file")
		}
	}

	for _, a := range e.Alarms {
		c.fail(alarmReason(a), "", "etcd for events has raised the alarm "+a, alarmRemedy(eventsEtcd, e))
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
	Host string `json:"host"` // the endpoint, for an external etcd
	Result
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
	// addReport corrects Quorum and Voters, and counts the healthy members, as soon as a member has responded.
	s := EtcdStatus{Members: []MemberStatus{}, Quorum: Unknown, Voters: len(e.Hosts)}
	unhealthy := 0
	for _, h := range e.Hosts {
		m, reported := v.member(e, h)
		if reported.ID != "" { // the member has responded
			s.addReport(m, reported)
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

// member returns the status of the member on a host, and the member's own report. The report has no ID if the member
// did not respond.
func (v *statusData) member(e cluster.EtcdCluster, h v1alpha1.Host) (MemberStatus, etcd.Status) {
	var reported etcd.Status
	why := v.unreachable(h.Name)
	if why == "" {
		why = v.found[h.Name].Get(etcdcomponent.Report(e, h), &reported)
	}
	if reported.ID != "" {
		return respondingMember(h.Name, reported), reported
	}
	if why != "" {
		return MemberStatus{Host: h.Name, Result: unknownResult(why)}, reported
	}

	result := unhealthyResult(condition.ConnectionFailed, reported.Unhealthy)
	if p := v.program(h.Name, e.Name); p.State == Unhealthy {
		result = p.Result // the static Pod's problem is more informative than a connection error
	}
	return MemberStatus{Host: h.Name, Result: result}, reported
}

// respondingMember returns the status of a member that has responded.
func respondingMember(host string, reported etcd.Status) MemberStatus {
	m := MemberStatus{Host: host, Result: Result{State: Healthy}, ID: reported.ID, Version: reported.Version,
		Leader: reported.Leader == reported.ID, Learner: reported.Learner, Size: reported.Size, Quota: reported.Quota}
	switch {
	case reported.Leader == "":
		m.Result = unhealthyResult(condition.NoQuorum, "the member has no leader, so it is not part of a quorum")
	case reported.Unhealthy != "":
		m.Result = unhealthyResult(condition.NotReady, reported.Unhealthy)
	}
	return m
}

// addReport updates the alarms, the voters and the quorum from the report of a member that has responded.
func (e *EtcdStatus) addReport(m MemberStatus, reported etcd.Status) {
	e.addAlarms(reported.Alarms)
	if m.Learner { // a learner does not vote, and returns no member list
		return
	}
	if e.Quorum != Healthy { // a member of the quorum has the most reliable member list
		e.Voters = lists.Count(reported.Members, func(listed etcd.Member) bool { return !listed.Learner })
	}
	if m.State == Healthy {
		e.Quorum = Healthy
		e.Healthy++
	}
}

// addAlarms keeps the alarms sorted and free of duplicates.
func (e *EtcdStatus) addAlarms(alarms []string) {
	e.Alarms = slices.Compact(slices.Sorted(slices.Values(append(e.Alarms, alarms...))))
}

// externalEtcd returns the status of an external etcd as seen from the control planes. An endpoint is unhealthy if any
// control plane cannot reach it, even if others can.
func (v *statusData) externalEtcd() EtcdStatus {
	urls := v.cluster.Etcd.External.Endpoints
	s := EtcdStatus{External: true, Members: []MemberStatus{}, Quorum: Unknown, Voters: len(urls)}
	endpoints := map[string]externalEndpoint{} // by URL, those on which any control plane has reported
	queryError := ""
	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		var servers []etcd.Server
		why := v.unreachable(h.Name)
		if why == "" {
			why = v.found[h.Name].Get(etcdcomponent.ExternalReport(v.cluster), &servers)
		}
		if why != "" {
			queryError = h.Name + ": " + why
		}

		for _, server := range servers {
			endpoints[server.URL] = endpoints[server.URL].withReport(h.Name, server)
			if server.Unhealthy == "" {
				s.Quorum = Healthy // a healthy member is part of a quorum
			}
			s.addAlarms(server.Alarms)
		}
	}

	for _, url := range urls {
		m := MemberStatus{Host: url, Result: unknownResult(queryError)}
		if endpoint, reported := endpoints[url]; reported {
			m = endpoint.status(url)
		}
		if m.State == Healthy {
			s.Healthy++
		}
		s.Members = append(s.Members, m)
	}

	if s.Quorum != Healthy && len(endpoints) == len(urls) { // all endpoints were queried, and none is healthy
		s.Quorum = Unhealthy
	}
	return s
}

// externalEndpoint combines the reports of the control planes on one endpoint of an external etcd.
type externalEndpoint struct {
	// server is the most informative report. One with an ID is preferred, and then one that is healthy.
	server etcd.Server
	// failedFrom names the hosts that find the endpoint unhealthy, and failures holds their messages.
	failedFrom, failures []string
}

func (e externalEndpoint) withReport(host string, server etcd.Server) externalEndpoint {
	if e.server.ID == "" || (e.server.Unhealthy != "" && server.ID != "") {
		e.server = server
	}
	if server.Unhealthy != "" {
		e.failedFrom = append(e.failedFrom, host)
		e.failures = append(e.failures, host+": "+server.Unhealthy)
	}
	return e
}

func (e externalEndpoint) status(url string) MemberStatus {
	server := e.server
	m := MemberStatus{Host: url, Result: Result{State: Healthy}, ID: server.ID, Version: server.Version,
		Leader: server.ID != "" && server.ID == server.Leader, Size: server.Size, Quota: server.Quota}
	if len(e.failures) > 0 {
		m.Result = unhealthyResult(condition.NotReady, "queried from "+strings.Join(e.failures, "; from "))
		m.fault = m.fault.WithPeers(e.failedFrom...)
	}
	return m
}

// Text returns a one-line summary, such as "3 of 3 members are healthy; 1 may fail".
func (e EtcdStatus) Text() string {
	if e.External { // only the user knows how many other members exist and how many may fail
		summary := fmt.Sprintf("external; %d of %d endpoints are healthy from all reachable control planes",
			e.Healthy, e.Voters)
		switch e.Quorum {
		case Unhealthy:
			return summary + ", and none has a quorum"
		case Unknown:
			return summary + "; the others are unknown"
		}
		return summary
	}

	unknown := lists.Count(e.Members, func(m MemberStatus) bool { return m.State == Unknown })
	summary := fmt.Sprintf("%d of %d members are healthy", e.Healthy, e.Voters)
	if unknown > 0 {
		summary += fmt.Sprintf(", %d unknown", unknown)
	}

	switch {
	case e.Quorum == Unhealthy:
		return fmt.Sprintf("no quorum: %s; a quorum needs %d", summary, quorum.Majority(e.Voters))
	case e.Quorum == Unknown:
		return fmt.Sprintf("quorum unknown: %s; a quorum needs %d", summary, quorum.Majority(e.Voters))
	case e.MayFail == 0:
		return summary + "; none of them may fail"
	}
	return fmt.Sprintf("%s; %d may fail", summary, e.MayFail)
}
