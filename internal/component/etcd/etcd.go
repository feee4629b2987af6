// Package etcd makes hosts members of etcd, as static Pods, beside API servers or on dedicated hosts. It decides by the
// model, the bundle and what machines have, does nothing itself, and says when nothing may be made: there must never be
// a second cluster over an existing one.
package etcd

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Step and Formed are the names of the steps on each host, of the main cluster; those of another begin with its name.
const (
	Step   = "etcd"
	Formed = "etcd formed"
)

// StepOf is the name of the step by which a host has a member.
func StepOf(e cluster.EtcdCluster) string { return e.Name }

// FormedOf is the name of the step by which a host remembers that all members were healthy.
func FormedOf(e cluster.EtcdCluster) string { return e.Name + " formed" }

// formedFile is where it does.
func formedFile(e cluster.EtcdCluster) string {
	if e.Events() {
		return facts.EventsFormedFile
	}
	return facts.FormedFile
}

// client is the certificate that members are asked with, where that is not kubeadm's.
func client(e cluster.EtcdCluster) string {
	if e.Events() {
		return etcdmember.EventsClient
	}
	return ""
}

// file is a certificate of a member, by kubeadm's name of it, or that of another cluster's member beside it.
func file(e cluster.EtcdCluster, name string) string {
	if e.Events() {
		return pkiDir + "/events-" + name
	}
	return pkiDir + "/" + name
}

// pkiDir is where members have certificates.
const pkiDir = credential.PKIDir + "/etcd"

// Input is what the steps of one cluster of etcd are made of.
type Input struct {
	component.Context
	// Etcd is which of the clusters of etcd it is.
	Etcd cluster.EtcdCluster
	// Members is how members of a running cluster are added and removed.
	Members Membership
}

// restoring says that the data of members comes by a step of its own (restoreSteps).
func (in Input) restoring() bool { return in.Restore != nil && !in.Etcd.Events() }

// Steps are those of the main etcd and of that for events, and what blocks them. Guard says when no step may be taken.
func Steps(c component.Context) ([]plan.Step, []plan.Finding) {
	var steps []plan.Step
	var problems []plan.Finding
	for _, e := range []cluster.EtcdCluster{c.Cluster.MainEtcd(), c.Cluster.EventsEtcd()} {
		if len(e.Hosts) == 0 {
			continue // its members end all at once (endEvents)
		}
		m := MembersOf(c, e)
		in := Input{Context: c, Etcd: e, Members: m}
		list, wrong := stepsOf(in)
		if len(wrong) == 0 {
			var free []plan.Step
			free, wrong = freeSteps(in)
			list = append(list, free...)
		}
		steps, problems = slices.Concat(steps, m.Steps, list), slices.Concat(problems, m.Problems, wrong)
	}
	return append(steps, endEvents(c)...), problems
}

// stepsOf are a step for each member whose host answered, and one in which it and control planes without a member
// remember that all members were healthy once; and what blocks them.
func stepsOf(in Input) ([]plan.Step, []plan.Finding) {
	image, found := in.Bundle.Image("etcd")
	if !found {
		return nil, []plan.Finding{{Blocks: true, Message: fmt.Sprintf("the bundle of Kubernetes %s has no image etcd",
			in.Bundle.Kubernetes),
			Remedy: "Build it again with \"kubewright bundle build\""}}
	}
	var restored, members, formed []plan.Step
	var problems []plan.Finding
	var ids []plan.StepID
	if in.restoring() {
		var err error
		if restored, err = restoreSteps(in); err != nil {
			return nil, []plan.Finding{{Blocks: true, Message: err.Error()}}
		}
	}
	for _, h := range in.Answered(in.Etcd.Hosts) {
		s, err := member(in, h, in.Hosts[h.Name], image)
		if err != nil {
			problems = append(problems, plan.Finding{Host: h.Name, Blocks: true, Message: err.Error(),
				Remedy: "Correct etcd in the cluster file"})
			continue
		}
		members, ids = append(members, s), append(ids, s.StepID)
	}
	// Control planes remember it, too, where members are on other hosts: all of these may get new disks.
	remember := in.Cluster.CoreHosts()
	if in.Etcd.Events() {
		remember = in.Etcd.Hosts
	}
	for _, h := range in.Answered(remember) {
		if len(ids) == 0 {
			break
		}
		formed = append(formed, plan.Step{
			StepID:    plan.StepID{Host: h.Name, Name: FormedOf(in.Etcd)},
			Resources: []resource.Resource{files.NewFile(formedFile(in.Etcd), formedText)},
			Requires:  []plan.Condition{plan.After(ids...)}, Needs: []plan.Goal{component.MemberVotes(in.Etcd, h.Name)},
		})
	}
	return slices.Concat(restored, members, formed), problems
}

const formedText = `Kubewright wrote this when all members of the cluster's etcd had been well at once. While it is here, a member whose data is gone is not made
anew: with enough of them, that would be another, empty cluster.
`

// group returns the group of the members.
func (in Input) group() string {
	if in.Etcd.Events() {
		return cluster.EventsMembers
	}
	return cluster.MainMembers
}

// member is the step of one.
func member(in Input, h v1alpha1.Host, f facts.Host, image bundle.Part) (plan.Step, error) {
	own, err := flags(in.Cluster, in.Etcd, h, in.dataAtStart(h.Name), in.Members.initial[h.Name])
	if err != nil {
		return plan.Step{}, err
	}
	manifest, runs, err := manifest(in.Context, h, pod(in.Cluster, in.Etcd, h, own, image.Name), image)
	if err != nil {
		return plan.Step{}, err
	}
	s := plan.Step{
		StepID: plan.StepID{Host: h.Name, Name: StepOf(in.Etcd)}, Group: in.group(), Outages: in.outages(h.Name),
		Resources: component.OptionsOf(in.Cluster, "etcd").Required(in.Cluster, h, in.Etcd.Name),
		Ensures:   []resource.Probe{runs, answers(in.Etcd, h)},
		Needs: []plan.Goal{component.Images(h.Name), component.StaticPods(h.Name), component.KeysPlaced,
			component.MemberListed(in.Etcd, h.Name), component.Saved, component.CAs(h.Name)},
		Provides: []plan.Goal{component.Quorum(in.Etcd), component.Member(in.Etcd, h.Name), component.KeysInUse},
	}
	if in.Etcd.Events() {
		s.Provides = append(s.Provides, component.AnyMember(in.Etcd))
	} else if is := f.Kubernetes.Etcd; is.ID != "" {
		s.Leads = is.ID == is.Leader
	}
	// An API server uses only the member on its own host. A full etcd serves no API server properly, and must restart
	// on all hosts before that changes.
	if !in.Etcd.Events() && !in.full() {
		s.Stops = []plan.Goal{component.APIServer(h.Name)}
	}
	if in.restoring() {
		s.Requires = []plan.Condition{RestoredOn(in.Etcd)}
	} else {
		s.Resources = append(s.Resources, dataDirectory(in.Etcd))
	}
	if in.Members.learner[h.Name] {
		s.Ensures = []resource.Probe{runs} // it is not ready before it votes
	}
	s.Resources = append(s.Resources, certificates(in.Context, in.Etcd, h)...)
	if stale, found := in.Members.stale[h.Name]; found {
		s.Resources = append(s.Resources, stale) // after the certificates, which it queries the other members with
	}
	if in.Members.learner[h.Name] && !f.Kubernetes.EtcdOf(in.Etcd.Name).Log {
		// What a member leaves that could not begin, or whose log is gone: a new one would take it for its own.
		s.Resources = append(s.Resources, files.SetAside{Path: in.Etcd.DataDir + "/member", Unless: "wal"})
	}
	// A member with an empty data directory must not wait for the API server: the one before it would leave data again.
	// While etcd is full none is ended: the steps that see to their return come after those of all members.
	if !in.Etcd.Events() && !in.Members.learner[h.Name] && !in.full() &&
		(in.ReplacesAPIServer(f) || in.ReplacesMember(f)) {
		manifest.EndsFirst = resource.StaticPod{Name: "kube-apiserver"}
		if !in.ReplacesAPIServer(f) { // otherwise its own step sees to it that it is back before the next host's turn
			s.Restarts = []plan.Goal{component.APIServer(h.Name)}
		}
	}
	// last: the kubelet starts it at once
	s.Resources = append(s.Resources, manifest, container.ManifestCopies{Manifest: manifest.Path})
	return s, nil
}

// certificates are those of a member, as kubeadm has them (cmd/kubeadm/app/phases/certs/certlist.go, GetEtcdAltNames);
// etcd reloads them with each connection.
func certificates(in component.Context, e cluster.EtcdCluster, h v1alpha1.Host) []resource.Resource {
	request := func(r pki.Request) pki.Request {
		r.CA, r.Client = pki.Etcd, true // etcd's gateway shows the server's certificate as a client
		return in.Request(r)
	}
	// kubeadm names the first of the node's addresses only; a host with two families is reached by both.
	member := request(pki.Request{CommonName: h.Name, DNSNames: []string{h.Name, "localhost"}, Addresses: addresses(h),
		Server: true})
	peer := member
	peer.Addresses = slices.Concat(member.Addresses, sourceAddress(h, in.Hosts[h.Name]))
	return []resource.Resource{
		credential.Certificate{Path: file(e, "server"), Request: member},
		credential.Certificate{Path: file(e, "peer"), Request: peer},
		credential.Certificate{Path: file(e, "healthcheck-client"),
			Request: request(pki.Request{CommonName: "kube-etcd-healthcheck-client"})},
	}
}

// Report looks at the member on a host.
func Report(e cluster.EtcdCluster, h v1alpha1.Host) etcdmember.Report {
	return etcdmember.Report{URL: e.LocalURL(h), Client: client(e)}
}
