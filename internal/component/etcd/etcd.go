// Package etcd plans etcd members as static Pods, on control plane nodes or on dedicated hosts. It derives steps from
// the cluster model, the bundle and host facts, and performs no I/O. Its guards block any plan that could bootstrap a
// second etcd cluster in place of an existing one.
package etcd

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/keyuse"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Step and Formed are the names of the main etcd's steps on each host. The steps of another etcd cluster begin with
// that cluster's name.
const (
	Step   = "etcd"
	Formed = "etcd formed"
)

// StepOf returns the name of the step that runs a member of e on a host.
func StepOf(e cluster.EtcdCluster) string { return e.Name }

// FormedOf returns the name of the step that records on a host that e has been bootstrapped, meaning that all members
// were healthy at the same time.
func FormedOf(e cluster.EtcdCluster) string { return e.Name + " formed" }

// formedFile returns the path of the marker file that records that e has been bootstrapped.
func formedFile(e cluster.EtcdCluster) string {
	if e.Events() {
		return facts.EventsFormedFile
	}
	return facts.FormedFile
}

// client returns the path of the client certificate for e, or "" if kubeadm's default applies.
func client(e cluster.EtcdCluster) string {
	if e.Events() {
		return etcdmember.EventsClient
	}
	return ""
}

// file returns the path of a member's certificate, given kubeadm's name for it. Certificates of the events etcd have a
// prefix.
func file(e cluster.EtcdCluster, name string) string {
	if e.Events() {
		return pkiDir + "/events-" + name
	}
	return pkiDir + "/" + name
}

// pkiDir is the directory of the members' certificates.
const pkiDir = credential.PKIDir + "/etcd"

// Input holds the data from which the steps of one etcd cluster are built.
type Input struct {
	component.Context
	// Etcd is the etcd cluster to plan.
	Etcd cluster.EtcdCluster
	// Members holds the planned membership changes of a running cluster.
	Members Membership
}

// restoring reports whether the members' data is restored from a backup by separate steps (restoreSteps).
func (in Input) restoring() bool { return in.Restore != nil && !in.Etcd.Events() }

// Steps returns the steps of the main etcd and the events etcd, and the findings that block them. Guard decides whether
// any step may run at all.
func Steps(c component.Context) ([]plan.Step, []plan.Finding) {
	var steps []plan.Step
	var problems []plan.Finding
	for _, e := range []cluster.EtcdCluster{c.Cluster.MainEtcd(), c.Cluster.EventsEtcd()} {
		if len(e.Hosts) == 0 {
			continue // its members are all stopped at once (stopEventsSteps)
		}

		membership := MembersOf(c, e)
		in := Input{Context: c, Etcd: e, Members: membership}
		memberSteps, findings := stepsOf(in)
		if len(findings) == 0 {
			// If etcd has a NOSPACE alarm, add the steps that free space. They depend on the steps of all members.
			var spaceSteps []plan.Step
			spaceSteps, findings = freeSteps(in)
			memberSteps = append(memberSteps, spaceSteps...)
		}
		steps = slices.Concat(steps, membership.Steps, memberSteps)
		problems = slices.Concat(problems, membership.Problems, findings)
	}
	return append(steps, stopEventsSteps(c)...), problems
}

// stepsOf returns a step for each member on a reachable host, the steps that write the bootstrap marker on those hosts
// and on control plane nodes without a member, and the findings that block them.
func stepsOf(in Input) ([]plan.Step, []plan.Finding) {
	if _, found := in.Bundle.Image("etcd"); !found {
		return nil, []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf("the bundle for Kubernetes %s does not contain the etcd image",
				in.Bundle.Kubernetes),
			Remedy: component.Recreate(in.Bundle)}}
	}

	var restoringSteps, memberSteps, markerSteps []plan.Step
	var problems []plan.Finding
	var memberStepIDs []plan.StepID
	if in.restoring() {
		var err error
		restoringSteps, err = restoreSteps(in)
		if err != nil {
			return nil, []plan.Finding{{Severity: plan.Error, Message: err.Error()}}
		}
	}

	for _, h := range in.Reachable(in.Etcd.Hosts) {
		image, _ := in.BundleOf(h).Image("etcd")
		s, err := member(in, h, in.Hosts[h.Name], image)
		if err != nil {
			problems = append(problems, plan.Finding{Host: h.Name, Severity: plan.Error, Message: err.Error(),
				Remedy: "Correct the etcd section of the cluster file"})
			continue
		}
		memberSteps = append(memberSteps, s)
		memberStepIDs = append(memberStepIDs, s.StepID)
	}

	// The bootstrap marker is a file that records that this etcd cluster exists, so that it is never bootstrapped
	// again. With dedicated etcd hosts, control plane nodes also get the marker of the main etcd, because all etcd
	// hosts could have their disks replaced.
	markerHosts := in.Cluster.CoreHosts()
	if in.Etcd.Events() {
		markerHosts = in.Etcd.Hosts
	}

	for _, h := range in.Reachable(markerHosts) {
		if len(memberStepIDs) == 0 {
			break // without a member's step to wait for, nothing shows that etcd was bootstrapped
		}
		markerSteps = append(markerSteps, plan.Step{
			StepID:    plan.StepID{Host: h.Name, Name: FormedOf(in.Etcd)},
			Resources: []resource.Resource{files.NewFile(formedFile(in.Etcd), formedText)},
			Order: plan.Order{Requires: []plan.Prerequisite{plan.After(memberStepIDs...)},
				Needs: []plan.Goal{component.MemberVotes(in.Etcd, h.Name)}},
		})
	}
	return slices.Concat(restoringSteps, memberSteps, markerSteps), problems
}

const formedText = `Kubewright wrote this when all members of the cluster's etcd had been well at once. While it is here, a member whose data is gone is not made
anew: with enough of them, that would be another, empty cluster.
`

// group returns the disruption group of the members' steps.
func (in Input) group() string {
	if in.Etcd.Events() {
		return cluster.EventsMembers
	}
	return cluster.MainMembers
}

// blocksAPIServer reports whether a host's API server is down together with its member when the member's step runs,
// while the others have a quorum.
func (in Input) blocksAPIServer(h v1alpha1.Host, f facts.Host) bool {
	othersHaveQuorum := in.Members.changeHost != ""
	if in.Etcd.Events() || in.restoring() || !othersHaveQuorum || !component.HasAPIServer(f) {
		return false
	}

	if bothAreDown := !f.Kubernetes.API && !f.Kubernetes.Etcd.Quorum; bothAreDown {
		return true
	}

	// A member can still respond after it has lost its files. Both then go down when an earlier step removes it, unless
	// etcd is moving to this host, and the API server still uses the old hosts.
	_, isReplaced := in.Members.replaced[h.Name]
	usesOnlyThisMember := f.Kubernetes.Settings[facts.EtcdServers] == in.Etcd.LocalURL(h)
	return isReplaced && usesOnlyThisMember && !in.full()
}

// restartsKubeletInUpgrade reports whether a minor upgrade restarts the kubelet once the host's member and API server
// have stopped. Left alone, the kubelet would start the new API server first, and then wait for it before it starts the
// member: the cluster would lack both for half a minute longer. The restart is safe only before a drain, because the
// kubelet's program and settings then change later. It is skipped if they were edited on the host.
func (in Input) restartsKubeletInUpgrade(h v1alpha1.Host, f facts.Host) bool {
	replacesBoth := !in.Etcd.Events() && !in.full() &&
		transition.ReplacesMember(in.Context, f) && transition.ReplacesAPIServer(in.Context, f)
	return replacesBoth && transition.Outdated(in.Context, h) && transition.Drains(in.Context, h)
}

// member returns the step that runs the etcd member on h: it prepares the data directory and the certificates, writes
// the static Pod manifest, and waits for the member. The step also declares the effect on the local API server.
func member(in Input, h v1alpha1.Host, f facts.Host, image bundle.Part) (plan.Step, error) {
	etcdFlags, err := flags(in.Cluster, in.Etcd, h, in.dataAtStart(h.Name), in.Members.initial[h.Name])
	if err != nil {
		return plan.Step{}, err
	}
	spec := pod(in.Cluster, in.Etcd, h, etcdFlags, image.Name)
	manifest, runningProbe, err := manifest(in.Context, h, spec, image)
	if err != nil {
		return plan.Step{}, err
	}
	runningProbe.BlocksAPIServer = in.blocksAPIServer(h, f)
	if in.restartsKubeletInUpgrade(h, f) {
		runningProbe.BlocksAPIServer = true
		runningProbe.KubeletInputs = systemd.KubeletInputs(bundle.ProgramPath("kubelet"), checkpoint.Config)
	}
	isLearner := in.Members.learner[h.Name]

	s := plan.Step{
		StepID:     plan.StepID{Host: h.Name, Name: StepOf(in.Etcd)},
		Disruption: plan.Disruption{Group: in.group(), Outages: in.outages(h.Name)},
		Resources:  component.OptionsOf(in.Cluster, "etcd").Required(in.Cluster, h, in.Etcd.Name),
		Health:     plan.Health{Ensures: []resource.Probe{runningProbe, readyProbe(in.Etcd, h)}},
		Order: plan.Order{
			Needs: []plan.Goal{component.Images(h.Name), component.StaticPods(h.Name), component.KeysPlaced,
				component.MemberListed(in.Etcd, h.Name), component.Saved, component.CAs(h.Name)},
			Provides: []plan.Goal{component.Quorum(in.Etcd), component.Member(in.Etcd, h.Name), component.KeysInUse}},
	}

	if in.Etcd.Events() {
		s.Provides = append(s.Provides, component.AnyMember(in.Etcd))
	} else if status := f.Kubernetes.Etcd; status.ID != "" {
		s.Leads = status.ID == status.Leader // the leader's host is disrupted last
	}

	// An API server uses only the member on its own host. If etcd is over its quota, no API server works properly until
	// etcd has restarted on all hosts.
	if !in.Etcd.Events() && !in.full() {
		s.Stops = []plan.Goal{component.APIServer(h.Name)}
	}
	// A restore creates the data directory in its own step.
	if in.restoring() {
		s.Requires = []plan.Prerequisite{RestoredOn(in.Etcd)}
	} else {
		s.Resources = append(s.Resources, dataDirectory(in.Etcd))
	}
	if isLearner {
		s.Ensures = []resource.Probe{runningProbe} // a learner is not ready until it is promoted
	}

	s.Resources = append(s.Resources, certificates(in.Context, in.Etcd, h)...)
	if stale, found := in.Members.stale[h.Name]; found {
		// This resource sets the member's stale data aside. It needs the certificates to query the other members.
		s.Resources = append(s.Resources, stale)
	}
	alreadySetAside := in.Members.stopped[h.Name] // by the step from stopLostMember
	hasWAL := f.Kubernetes.EtcdOf(in.Etcd.Name).Log
	if isLearner && !alreadySetAside && !hasWAL {
		// Move aside files left by a member that failed to start or lost its WAL. The new member would mistake them for
		// its own.
		s.Resources = append(s.Resources, files.SetAside{Path: in.Etcd.DataDir + "/member", Unless: "wal"})
	}

	// If the API server or its member is replaced, stop the API server before the member. There are two exceptions. A
	// learner, whose data directory is empty, must not wait for the API server to stop, because the previous member
	// would write data again in the meantime. While etcd is over its quota no API server is stopped, because the steps
	// that bring API servers back run only after the steps of all members.
	mayStopAPIServer := !in.Etcd.Events() && !isLearner && !in.full()
	if mayStopAPIServer && (transition.ReplacesAPIServer(in.Context, f) || transition.ReplacesMember(in.Context, f)) {
		manifest.EndsFirst = resource.StaticPod{Name: "kube-apiserver"}
		// Wait here until the API server is healthy again. If the API server is replaced too, its own step brings it
		// back before the next host's turn.
		if !transition.ReplacesAPIServer(in.Context, f) {
			s.Restarts = []plan.Goal{component.APIServer(h.Name)}
		}
	}

	restartOnFileChange := component.OptionsOf(in.Cluster, "etcd").Inputs(in.Context, h, spec, runningProbe)
	s.Resources = append(s.Resources, restartOnFileChange)
	// The manifest comes last, because the kubelet starts the Pod immediately.
	s.Resources = append(s.Resources, manifest, staticpod.ManifestCopies{Manifest: manifest.Path})
	return s, nil
}

// certificates returns a member's certificates, which match kubeadm's (cmd/kubeadm/app/phases/certs/certlist.go,
// GetEtcdAltNames). etcd reloads them for each connection.
func certificates(in component.Context, e cluster.EtcdCluster, h v1alpha1.Host) []resource.Resource {
	request := func(r pki.Request) pki.Request {
		// etcd's gRPC gateway uses the server certificate as a client certificate
		r.CA = pki.Etcd
		r.Client = true
		return keyuse.Request(in, r)
	}

	// kubeadm includes only the node's first address, but a dual-stack host is reached on both.
	member := request(pki.Request{CommonName: h.Name, DNSNames: []string{h.Name, "localhost"}, Addresses: addresses(h),
		Server: true})
	peer := member
	peer.Addresses = slices.Concat(member.Addresses, sourceAddress(h, in.Hosts[h.Name]),
		ipv6SourceAddresses(in.Cluster, h, in.Hosts[h.Name]))
	return []resource.Resource{
		credential.Certificate{Path: file(e, "server"), Request: member},
		credential.Certificate{Path: file(e, "peer"), Request: peer},
		credential.Certificate{Path: file(e, "healthcheck-client"),
			Request: request(pki.Request{CommonName: "kube-etcd-healthcheck-client"})},
	}
}

// Report returns the status report for the member on h.
func Report(e cluster.EtcdCluster, h v1alpha1.Host) etcdmember.Report {
	return etcdmember.Report{URL: e.LocalURL(h), Client: client(e)}
}
