package all_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
)

func TestImages(t *testing.T) {
	plane := []v1alpha1.Role{v1alpha1.ControlPlane}
	member := []v1alpha1.Role{v1alpha1.Etcd}
	for _, c := range []struct {
		roles []v1alpha1.Role
		apart bool // etcd runs on other hosts
		alone bool // control planes have no Node objects
		want  string
	}{
		{append(plane, v1alpha1.Worker), false, false,
			"coredns etcd flannel kube-apiserver kube-controller-manager kube-proxy kube-scheduler " +
				"kubewright-approver kubewright-policy metrics-server pause"},
		{plane, false, false,
			"coredns etcd flannel kube-apiserver kube-controller-manager kube-proxy kube-scheduler " +
				"kubewright-approver kubewright-policy pause"},
		{plane, true, false,
			"coredns flannel kube-apiserver kube-controller-manager kube-proxy kube-scheduler " +
				"kubewright-approver kubewright-policy pause"},
		{plane, false, true, "etcd kube-apiserver kube-controller-manager kube-scheduler pause"},
		{plane, true, true, "kube-apiserver kube-controller-manager kube-scheduler pause"},
		{member, true, false, "etcd pause"},
		{append(member, v1alpha1.Worker), true, false,
			"coredns etcd flannel kube-proxy kubewright-approver kubewright-policy metrics-server pause"},
		{[]v1alpha1.Role{v1alpha1.Worker}, false, false,
			"coredns flannel kube-proxy kubewright-approver kubewright-policy metrics-server pause"},
		{[]v1alpha1.Role{v1alpha1.LoadBalancer, v1alpha1.Worker}, false, true,
			"coredns flannel kube-proxy kubewright-approver kubewright-policy metrics-server pause"},
	} {
		host := v1alpha1.Host{Name: "h", Roles: c.roles}
		model := &cluster.Cluster{Cluster: &v1alpha1.Cluster{ControlPlane: v1alpha1.ControlPlaneOptions{
			Standalone: c.alone}, Hosts: []v1alpha1.Host{host}}}
		if c.apart {
			model.Hosts = append(model.Hosts, v1alpha1.Host{Name: "e1", Roles: member})
		}
		model.Hosts = append(model.Hosts, v1alpha1.Host{Name: "w1", Roles: []v1alpha1.Role{v1alpha1.Worker}})
		in := declared(model)
		got := in.All.Images(in, host)
		slices.Sort(got)
		if strings.Join(got, " ") != c.want {
			t.Errorf("%v: %q; want %q", c.roles, got, c.want)
		}
	}
}

// A control plane without workers runs everything, so it needs every image in a bundle.
func TestEveryImageHasAComponent(t *testing.T) {
	var needed []string
	for _, plugin := range []string{"flannel", "calico"} {
		c := twoHosts(t, "network: {plugin: "+plugin+"}\n"+
			"addons: {localStorage: {enabled: true}, ingress: {enabled: true}, "+
			"loadBalancer: {addresses: [10.0.0.200]}}\n")
		c.Hosts = c.Hosts[:1]
		in := declared(c)
		needed = append(needed, in.All.Images(in, c.Hosts[0])...)
	}
	sources, err := filepath.Glob("../../../distro/*/component.yaml")
	if err != nil || len(sources) == 0 {
		t.Fatal(err, len(sources))
	}

	image := regexp.MustCompile(`(?m)^- name: (\S*/\S+)$`)
	for _, source := range sources {
		content, err := os.ReadFile(source)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range image.FindAllStringSubmatch(string(content), -1) {
			if !slices.Contains(needed, bundle.Part{Name: m[1]}.ShortName()) &&
				!strings.Contains(string(content), "\ntest: true\n") {
				t.Errorf("%s: no component needs the image %s", source, m[1])
			}
		}
	}
}
