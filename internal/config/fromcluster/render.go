package fromcluster

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/addon/dns"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	etcdcomponent "github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/component/kubeproxy"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/component/shared/patches"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// desired is a cluster file with the contents of its entries in files, by source.
type desired struct {
	*cluster.Cluster
	sources map[string]string
}

// rendered holds the configuration that a cluster file results in.
type rendered struct {
	desired
	resources map[string][]resource.Resource // by host
	objects   map[kube.Ref]map[string]any
	// failedPatches has a finding for each patch that cannot be applied.
	failedPatches []plan.Finding
}

// render runs the components that replace kubeadm's configuration, as for a new cluster. It ignores their findings,
// which the plan of the adoption reports.
func (o *observed) render(d desired, version string) rendered {
	in := component.Context{Cluster: d.Cluster, Bundle: bundle.NewSet(placeholderBundle(version)),
		Hosts: map[string]facts.Host{}}
	for name, h := range o.hosts {
		// Hide the existing cluster from the components.
		h.facts.Kubernetes = facts.Kubernetes{}
		h.facts.Identity = facts.Identity{}
		in.Hosts[name] = h.facts
	}

	var steps []plan.Step
	for _, stepsOf := range []func(component.Context) ([]plan.Step, []plan.Finding){
		runtime.Steps, kubelet.Steps, etcdcomponent.Steps, controlplane.Steps, kubeproxy.Steps, dns.Steps,
	} {
		more, _ := stepsOf(in)
		steps = append(steps, more...)
	}

	r := rendered{desired: d, resources: map[string][]resource.Resource{}, objects: map[kube.Ref]map[string]any{}}
	// A blocking finding makes Apply skip the patches of the add-ons that are not rendered here.
	r.failedPatches = patches.Apply(d.Cluster, steps, []plan.Finding{{Severity: plan.Error}})
	for _, s := range steps {
		r.resources[s.Host] = append(r.resources[s.Host], s.Resources...)
		for _, each := range s.Resources {
			var fields map[string]any
			if object, isObject := each.(kubeapi.Object); isObject && json.Unmarshal(object.Object, &fields) == nil {
				r.objects[object.Ref()] = fields
			}
		}
	}
	return r
}

// placeholderBundle returns a bundle with only the names of its parts, so that an import needs no real one.
func placeholderBundle(version string) *bundle.Bundle {
	b := &bundle.Bundle{Kubernetes: version, Platform: "linux/amd64", Optional: []string{v1alpha1.Docker}}
	for name := range strings.FieldsSeq(
		"kubernetes containerd containerd-shim-runc-v2 runc ctr crictl cni cri-dockerd") {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Programs,
			Blobs: []bundle.Blob{{Title: name, MediaType: bundle.ProgramLayer}}})
	}
	for _, name := range append(component.ControlPlanePods(), etcd, "kube-proxy", "coredns", "pause") {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: name + ":" + version})
	}
	return b
}

// onto returns the configuration that host h has after the rendered files are written over the existing ones. Without
// existing files, the result describes a replacement for the host. current is the host as it was surveyed.
func (r rendered) onto(existing map[string]string, h v1alpha1.Host, current host) *reader {
	contents := map[string]string{}
	maps.Copy(contents, existing)
	supplied := r.Cluster.Cluster.Files
	if pool := r.PoolOf(h); pool != nil {
		supplied = slices.Concat(supplied, pool.Files)
	}

	for _, f := range supplied {
		if (cluster.File{File: f}).IsFor(h) {
			contents[f.Path] = r.sources[f.Source]
		}
	}

	var certificates []credential.Certificate
	for _, each := range r.resources[h.Name] {
		switch each := each.(type) {
		case files.File:
			contents[each.Path] = string(each.Content)
		case credential.Certificate:
			// The certificate will be issued again, so its names come from the request instead of the old file.
			if servingCertificates[each.Path] != "" {
				certificates = append(certificates, each)
				delete(contents, each.Path+".crt")
			}
		}
	}

	after := readSettings(contents, current.Details)
	for _, c := range certificates {
		after.subjectNames(servingCertificates[c.Path], c.Request.DNSNames, words.Strings(c.Request.Addresses))
	}

	p := r.PreparationOf(h)
	keepsSwap := *p.Swap
	keepsSELinux := p.SELinux == v1alpha1.Leave || p.SELinux == v1alpha1.Enforcing
	keepsHostname := !*p.Hostname
	after.preparation(keepsSwap, keepsSELinux, keepsHostname)
	// The user may choose another name for the cluster. Copy the current name, so that it does not count as lost.
	after.set(controllerManager, current.settings.text(controllerManager, "--cluster-name"), "--cluster-name")
	return after
}
