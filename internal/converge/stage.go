package converge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
)

// stage is what an upgrade takes next. To another minor version it goes in two: first the binaries of control planes
// are those of the newer one and behave as the older, so that all can go back; when all of them do, the cluster is of
// the newer one. Which stage it is follows from the API servers and etcd members that there are.
type stage struct {
	// bundle is what the cluster is to be of now.
	bundle *bundle.Bundle
	// ahead is where the binaries of control planes come from in the first of the two stages; nil otherwise.
	ahead *bundle.Bundle
	// leaves is what the cluster is of until the second stage begins; nil otherwise.
	leaves *bundle.Bundle
}

// server is the API server of a control plane, as it is to be by now.
type server struct {
	host, version string // "v1.37.3"
	behaves       int    // as which minor version
	unchanged     time.Duration
}

// servers are those of a running cluster, in the order of the cluster file.
func (w Input) servers() []server {
	var list []server
	for _, h := range w.Cluster.With(v1alpha1.ControlPlane) {
		f := w.Hosts[h.Name]
		s := server{host: h.Name, version: component.APIVersion(f), unchanged: f.Kubernetes.Unchanged}
		if s.version == "" || !w.running() {
			continue
		}
		s.behaves = minor(s.version)
		if as := f.Kubernetes.Settings[facts.Emulated]; as != "" &&
			w.Cluster.Cluster.APIServer.ExtraArgs["emulated-version"] == "" {
			s.behaves = minor("v" + as)
		}
		list = append(list, s)
	}
	return list
}

// stage of a cluster that is to be of a bundle in the end, and what to know of it.
func (w Input) stage(wanted *bundle.Bundle) (stage, []plan.Finding) {
	last, servers, to := stage{bundle: wanted}, w.servers(), minor(wanted.Kubernetes)
	other := slices.IndexFunc(servers, func(s server) bool { return s.version != wanted.Kubernetes || s.behaves != to })
	if other < 0 {
		return last, nil
	}
	if is := servers[other]; w.Cluster.KubernetesVersion == "" {
		return last, []plan.Finding{{Blocks: true, Remedy: "Say kubernetesVersion: " + is.version +
			" in the cluster file to stay with it, or " + wanted.Kubernetes + " to upgrade",
			Message: fmt.Sprintf(
				"the cluster runs Kubernetes %s on %s, and the newest bundle is of %s: nobody asked for an upgrade",
				is.version, is.host, wanted.Kubernetes)}}
	}
	if w.Restore != nil {
		return last, nil // what they have stored goes
	}
	servers, problems := w.canGoBack(wanted, servers)
	if len(problems) > 0 || len(servers) == 0 {
		return last, problems
	}
	reached, programs := servers[0], servers[0]
	for _, s := range servers {
		if s.behaves < reached.behaves {
			reached = s
		}
		if minor(s.version) < minor(programs.version) {
			programs = s
		}
	}
	if reached.behaves == to {
		// Some may have the new version already, from a run that did not come to its end.
		older := slices.IndexFunc(servers, func(s server) bool { return s.version != wanted.Kubernetes })
		from := servers[max(older, 0)]
		return last, []plan.Finding{{Careful: true,
			Message: fmt.Sprintf(
				"Kubernetes %s becomes %s: control planes one by one, then kubelets; Pods go on. With %s in the "+
					"cluster file again, apply goes back",
				from.version, wanted.Kubernetes, from.version)}}
	}
	now, problems := w.minorStage(wanted, servers, reached.behaves, minor(programs.version) > reached.behaves)
	via, lacks := w.via(wanted)
	if lacks != nil {
		return last, lacks
	}
	if len(via) > 0 {
		way := fmt.Sprintf("1.%d", reached.behaves)
		for _, b := range append(via, wanted) {
			way += " → " + b.Kubernetes
		}
		problems = slices.Insert(problems, 0, plan.Finding{Careful: true,
			Message: "no minor version can be skipped, so apply goes " + way + ", with all stages and drains for each"})
	}
	return now, problems
}

// via are the bundles of the minor versions between what API servers behave as and the wanted one, or which of them is
// missing. That is known before the first of them is begun.
func (w Input) via(wanted *bundle.Bundle) (list []*bundle.Bundle, lacks []plan.Finding) {
	servers, to := w.servers(), minor(wanted.Kubernetes)
	reached := to
	for _, s := range servers {
		reached = min(reached, s.behaves)
	}
	for version := reached + 1; version < to; version++ {
		b, lacks := w.bundleOf(version, wanted, servers)
		if lacks != nil {
			return nil, lacks
		}
		list = append(list, b)
	}
	return list, nil
}

// minorStage is that of an upgrade to another minor version: the next one after what API servers behave as. ahead says
// that all of them have its binaries.
func (w Input) minorStage(wanted *bundle.Bundle, servers []server, reached int, ahead bool) (stage, []plan.Finding) {
	next, lacks := w.bundleOf(reached+1, wanted, servers)
	if lacks != nil {
		return stage{bundle: wanted}, lacks
	}
	before, lacks := w.bundleOf(reached, wanted, servers)
	began := slices.ContainsFunc(servers, func(s server) bool { return s.behaves > reached }) || lacks == nil &&
		w.newerEtcd(before) != ""
	if lacks != nil && !began {
		return stage{bundle: wanted}, lacks
	}
	if on := w.olderKubelet(reached); on != "" && !began &&
		!slices.ContainsFunc(servers, func(s server) bool { return minor(s.version) > reached }) {
		return stage{bundle: before}, []plan.Finding{{Careful: true, Message: fmt.Sprintf(
			"the upgrade to %s is finished first: the kubelet of %s is older. Then it becomes %s in two stages, after "+
				"which only a backup leads back", before.Kubernetes, on, next.Kubernetes)}}
	}
	waits := w.waits(servers)
	if began || ahead && waits == nil {
		now := stage{bundle: next}
		if !began {
			now.leaves = before
		}
		return now, []plan.Finding{{Careful: true, Message: fmt.Sprintf(
			"API servers behave as Kubernetes 1.%d from now on: only a backup leads back to 1.%d. Then each node is "+
				"drained for its new kubelet", reached+1, reached)}}
	}
	now := stage{bundle: before, ahead: next}
	if ahead {
		return now, waits
	}
	// there is one, or all were ahead
	older := slices.IndexFunc(servers, func(s server) bool { return minor(s.version) == reached })
	return now, []plan.Finding{{Careful: true,
		Message: fmt.Sprintf(
			"Kubernetes %s becomes %s in two stages. Control planes get the new programs one by one, which behave as "+
				"1.%d: until all have them, "+
				"%s in the cluster file leads back. Then they behave as 1.%d, only a backup leads back, and each "+
				"node is drained for its new kubelet",
			servers[older].version, next.Kubernetes, reached, before.Kubernetes, reached+1)}}
}

// canGoBack are the API servers to judge by, and why a cluster cannot be of an older minor version than they or its
// etcd are.
func (w Input) canGoBack(wanted *bundle.Bundle, servers []server) ([]server, []plan.Finding) {
	to := minor(wanted.Kubernetes)
	var others []server
	var newer []plan.Finding
	back := slices.ContainsFunc(servers, func(s server) bool { return minor(s.version) == to })
	for _, s := range servers {
		switch {
		case s.behaves <= to:
			others = append(others, s)
		case back: // programs come before what they do, so this one missed that the others went back
			newer = append(newer, plan.Finding{Host: s.host, Blocks: true,
				Message: fmt.Sprintf(
					"its API server is of %s, and others are of %s: it was off when the cluster went back", s.version,
					wanted.Kubernetes),
				Remedy: "Take it out of the cluster file and apply, which resets it; then put it back"})
		default:
			return nil, []plan.Finding{{Blocks: true, Remedy: "Say kubernetesVersion: " + s.version +
				" in the cluster file; \"kubewright restore\" leads back to a backup of before the upgrade",
				Message: fmt.Sprintf("the API server of %s is of %s: what it has stored, %s may not be able to read",
					s.host, s.version, wanted.Kubernetes)}}
		}
	}
	if on := w.newerEtcd(wanted); on != "" && len(newer) == 0 {
		return nil, []plan.Finding{{Blocks: true,
			Remedy: "Say the newer version in the cluster file, and apply goes on; \"kubewright restore\" leads back " +
				"to a backup of before the upgrade",
			Message: fmt.Sprintf(
				"etcd on %s is of a newer minor version than that of Kubernetes %s, which cannot read its data", on,
				wanted.Kubernetes)}}
	}
	return others, newer
}

// changesMinor says that an upgrade to another minor version has begun and is not over. Whether the cluster file of
// before still leads back depends on its stage, and the plan says so.
func changesMinor(c *cluster.Cluster, hosts map[string]facts.Host) bool {
	w := Input{Cluster: c, Hosts: hosts}
	return slices.ContainsFunc(w.servers(), func(s server) bool { return w.olderKubelet(minor(s.version)) != "" })
}

// olderKubelet is a reachable host whose kubelet is older than a minor version; empty if there is none.
func (w Input) olderKubelet(than int) string {
	for _, h := range w.Cluster.Hosts {
		if is := w.Hosts[h.Name].Kubernetes.KubeletVersion; is != "" && minor(is) < than && w.Cluster.HasKubelet(h) {
			return h.Name
		}
	}
	return ""
}

// newerEtcd is a host with a member of etcd of a newer minor version than that of a bundle; empty if there is none.
func (w Input) newerEtcd(b *bundle.Bundle) string {
	image, _ := b.Image("etcd")
	is := etcdVersion(image.Name)
	for _, h := range w.Cluster.Hosts {
		for _, name := range []string{facts.MainEtcd, facts.EventsEtcd} {
			runs := etcdVersion(w.Hosts[h.Name].Kubernetes.Manifests[name+".yaml"])
			if is != "" && runs != "" && semver.Compare(runs, is) > 0 {
				return h.Name
			}
		}
	}
	return ""
}

// etcdVersion is the minor version of an image of etcd: "v3.7" of registry.k8s.io/etcd:3.7.4-0.
func etcdVersion(image string) string { return semver.MajorMinor("v" + tag(image)) }

// waits says what the second stage waits for; nothing if it may begin.
func (w Input) waits(servers []server) []plan.Finding {
	for _, h := range w.Cluster.With(v1alpha1.ControlPlane) {
		if _, answered := w.Hosts[h.Name]; !answered {
			return []plan.Finding{{Message: "the upgrade waits: of " + h.Name +
				" it is not known which version its API server is of",
				Remedy: "Bring it back, or take it out of the cluster file"}}
		}
	}
	soak, err := time.ParseDuration(w.Cluster.Upgrade.Soak)
	if err != nil {
		return nil // the cluster file was checked
	}
	left := time.Duration(0)
	for _, s := range servers {
		left = max(left, soak-s.unchanged)
	}
	if left == 0 {
		return nil
	}
	return []plan.Finding{{Message: fmt.Sprintf(
		"the upgrade waits for another %s (upgrade.soak): API servers of %s behave as 1.%d meanwhile",
		left.Round(time.Minute), servers[0].version, servers[0].behaves),
		Remedy: "Apply again then. Until then the older version in the cluster file leads back"}}
}

// bundleOf is the bundle of a minor version on the way: the wanted one, that of the patch which hosts are of, or a
// newer one.
func (w Input) bundleOf(version int, wanted *bundle.Bundle, servers []server) (*bundle.Bundle, []plan.Finding) {
	if version == minor(wanted.Kubernetes) {
		return wanted, nil
	}
	runs := "" // the newest patch
	patch := func(v string) {
		if minor(v) == version && (runs == "" || semver.Compare(v, runs) > 0) {
			runs = v
		}
	}
	for _, s := range servers {
		patch(s.version)
	}
	for _, h := range w.Cluster.CoreHosts() { // a worker must not select the version of other hosts
		patch(w.Hosts[h.Name].Kubernetes.KubeletVersion)
	}
	var found *bundle.Bundle
	for _, b := range w.Bundles { // the newest first
		if minor(b.Kubernetes) != version || b.Platform != wanted.Platform || runs != "" &&
			semver.Compare(b.Kubernetes, runs) < 0 {
			continue
		}
		if found == nil || b.Kubernetes == runs {
			found = b
		}
	}
	if found != nil {
		return found, nil
	}
	like := cmp.Or(strings.TrimPrefix(runs, "v"), fmt.Sprintf("1.%d", version))
	return nil, []plan.Finding{{Blocks: true,
		Message: fmt.Sprintf(
			"there is no bundle of Kubernetes %s, which the cluster is of on its way to %s, and goes back by", like,
			wanted.Kubernetes),
		Remedy: "\"kubewright bundle build --kubernetes v" + like +
			"\" makes it, \"kubewright bundle pull\" with that flag downloads it, \"kubewright bundle import FILE\" brings one"}}
}
