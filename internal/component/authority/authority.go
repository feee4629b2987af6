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
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Step is the name of the step on each host.
const Step = "authorities"

// Steps returns the steps for each reachable host that needs a CA.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	var steps []plan.Step
	for _, h := range in.Cluster.Hosts {
		_, answered := in.Hosts[h.Name]
		if !answered || (!in.Cluster.HasKubelet(h) && !in.Cluster.Balancer(h) && !cluster.IsRegistry(h)) {
			continue
		}
		s := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step}}

		// This is the first step that writes to the directory. Kubelets also store credentials there, and a reset
		// removes all of it.
		s.Resources = []resource.Resource{files.Directory{Path: "/etc/kubernetes", Purge: true}}
		s.Requires = in.First(h.Name)
		s.Provides = []plan.Goal{component.CAs(h.Name), keyuse.Goal(in, h)}
		if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
			s.Resources = append(s.Resources, controlPlane(in)...)
			s.Provides = append(s.Provides, component.KeysPlaced, component.KeysKept)
			if in.Keys.Serial > 0 || len(in.Moves) > 0 {
				record := recordStep(in, h.Name)
				if len(in.Moves) == 0 { // the record is written first, so its step creates the directory
					record.Resources, s.Resources = slices.Concat(s.Resources[:1], record.Resources), s.Resources[1:]
				}
				steps = append(steps, record)
				s.Needs = []plan.Goal{component.KeysRecorded}
			}
		} else {
			s.Resources = append(s.Resources, trustedCertificates(in, h)...)
			// Wait until the CA key is stored. If other hosts trusted a CA whose key was lost in an interrupted run,
			// that CA could never be recovered.
			s.Needs = []plan.Goal{component.KeysKept, component.KeysRecorded}
			if in.Hosts[h.Name].Kubernetes.CAs[pki.Kubernetes].Key {
				steps = append(steps, demotionStep(h.Name))
			}
		}
		steps = append(steps, s)
	}
	return steps, nil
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
