// Package authority distributes the CAs and the other files that control plane nodes share. Private keys go only to
// control plane nodes. The Kubernetes CA certificate goes to every host with a kubelet, a load balancer or a registry,
// and the etcd CA certificate goes to etcd hosts. The package decides which host gets which file. It is told which keys
// exist, but never sees their content.
package authority

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/keyuse"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Step is the name of the step on each host.
const Step = "authorities"

// Steps returns the steps for each reachable host that needs a CA.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	var steps []plan.Step
	for _, h := range in.Cluster.Hosts {
		_, reachable := in.Hosts[h.Name]
		needsCA := in.Cluster.HasKubelet(h) || in.Cluster.Balancer(h) || cluster.IsRegistry(h)
		if !reachable || !needsCA {
			continue
		}

		s := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step}}
		s.Requires = in.First(h.Name)
		s.Provides = []plan.Goal{component.CAs(h.Name), keyuse.Goal(in, h)}
		if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
			steps = append(steps, keyHolderSteps(in, h, s)...)
		} else {
			steps = append(steps, trustSteps(in, h, s)...)
		}
	}
	return steps, nil
}

// kubernetesDirectory returns the directory that this component is the first to write to. Kubelets also store
// credentials there, and a reset removes all of it.
func kubernetesDirectory() []resource.Resource {
	return []resource.Resource{files.Directory{Path: "/etc/kubernetes", Purge: true}}
}

// keyHolderSteps adds the CAs and shared keys to keysStep, the step of a control plane node, and returns that step. If
// the cluster has a key rotation record, or is about to get one, it also returns the step that writes the record.
func keyHolderSteps(in component.Context, h v1alpha1.Host, keysStep plan.Step) []plan.Step {
	directory := kubernetesDirectory()
	keyFiles := controlPlane(in)
	keysStep.Resources = slices.Concat(directory, keyFiles)
	keysStep.Provides = append(keysStep.Provides, component.KeysPlaced, component.KeysKept)
	advancesRotation := len(in.Moves) > 0
	hasRecord := in.Keys.Serial > 0 || advancesRotation
	if !hasRecord {
		return []plan.Step{keysStep}
	}

	record := recordStep(in, h.Name)
	// Unless the record step advances a rotation, it runs before keysStep, and must therefore create the directory.
	if !advancesRotation {
		record.Resources = slices.Concat(directory, record.Resources)
		keysStep.Resources = keyFiles
	}
	keysStep.Needs = []plan.Goal{component.KeysRecorded}
	return []plan.Step{record, keysStep}
}

// trustSteps completes s for a host that gets only CA certificates. A host that still has the CA key also gets the
// demotion step.
func trustSteps(in component.Context, h v1alpha1.Host, s plan.Step) []plan.Step {
	s.Resources = append(kubernetesDirectory(), trustedCertificates(in, h)...)
	// Wait until the CA key is stored. If other hosts trusted a CA whose key was lost in an interrupted run, that CA
	// could never be recovered.
	s.Needs = []plan.Goal{component.KeysKept, component.KeysRecorded}
	if in.Hosts[h.Name].Kubernetes.CAs[pki.Kubernetes].Key {
		return []plan.Step{demotionStep(h.Name), s}
	}
	return []plan.Step{s}
}

// demotionStep returns the step that removes the CA keys from a former control plane node after all current ones have
// them. The Kubernetes CA key is removed last, because its presence tells the next run that the cleanup is incomplete.
func demotionStep(host string) plan.Step {
	s := plan.Step{StepID: plan.StepID{Host: host, Name: "no CA keys"},
		Order: plan.Order{Needs: []plan.Goal{component.CAs(host), component.KeysPlaced, component.APIServerGone(host)}}}
	for _, name := range []string{pki.Kubelet, pki.Etcd, pki.Kubernetes} {
		s.Resources = append(s.Resources, credential.NoCAKey{Name: name})
	}
	return s
}

// trustedCertificates returns the CA certificates for a host that is not a control plane node: the Kubernetes CA, the
// etcd CA if the host runs an etcd member, and the kubelet CA if it runs a kubelet.
func trustedCertificates(in component.Context, h v1alpha1.Host) []resource.Resource {
	names := []rotation.Name{rotation.Kubernetes}
	if in.Cluster.HasAnyMember(h) {
		names = append(names, rotation.Etcd)
	}
	if in.Cluster.HasKubelet(h) {
		names = append(names, rotation.Kubelet)
	}
	return authorities(in, names, false)
}

// authorities returns a resource for each of the names that is an existing CA of the cluster.
func authorities(in component.Context, names []rotation.Name, withKeys bool) []resource.Resource {
	var list []resource.Resource
	for _, name := range names {
		ca := credential.CA{Name: name.CA(), Certificate: in.Certificates[name.CA()], Key: withKeys,
			Replaces: in.Keys.Former[name.Path()]}
		if withKeys {
			ca.Replaces = slices.Concat(ca.Replaces, in.Keys.Former[name.KeyPath()])
		}
		if ca.Certificate != "" {
			list = append(list, ca)
		}
	}
	return list
}

func controlPlane(in component.Context) []resource.Resource {
	list := authorities(in, rotation.Names(), true)
	for _, path := range slices.Sorted(maps.Keys(in.Shared)) {
		f := credential.SharedFile{Path: path, Secret: path, Digest: in.Shared[path], Replaces: in.Keys.Former[path]}
		if path == credential.ServiceAccountPublic {
			f.Mode = 0o644
		}
		list = append(list, f)
	}
	return list
}
