package runtime

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
)

func TestChangeFinding(t *testing.T) {
	for _, c := range []struct {
		is     facts.Kubernetes
		says   string
		blocks bool
	}{
		{facts.Kubernetes{Runtime: "docker"},
			"images are copied. Afterwards docker is removed with everything in /var/lib/docker,", false},
		{facts.Kubernetes{Runtime: "cri-o", RuntimeRoot: "/data/images2"}, "are pulled again", false},
		{facts.Kubernetes{Runtime: "cri-o", RuntimeRoot: "/data/images"}, "cannot share the directory /data/images",
			true},
		{facts.Kubernetes{Runtime: "cri-o", RuntimeRoot: "/data/images/in"}, "cannot share", true},
		{facts.Kubernetes{Runtime: "docker", KubeletVersion: "v1.36.8"}, "during a minor Kubernetes upgrade", true},
		{facts.Kubernetes{Runtime: "docker", RuntimeDown: true}, "its images cannot be copied", true},
	} {
		in := component.Context{Cluster: load(t, "runtime: {root: /data/images}\n"),
			Bundle: bundle.NewSet(testBundle()),
			Hosts:  map[string]facts.Host{"cp1": {Kubernetes: c.is}}}
		if got := changeFinding(in, in.Cluster.Hosts[0]); got.Blocks() != c.blocks ||
			!strings.Contains(got.Message, c.says) {
			t.Errorf("got %+v; want %q", got, c.says)
		}
	}
}

func TestChangeBesideOwnDocker(t *testing.T) {
	for _, c := range []struct {
		from, to, says string
		blocks         bool
	}{
		{"docker", "root: /srv/containerd", "images are copied. Docker stays", false},
		{"docker", "name: containerd", "would lose its containerd data in /srv/containerd", true},
		{"cri-o", "root: /srv/containerd", "that do not belong to Pods. Docker stays", false},
		{"docker", "name: cri-o", "alongside it is containerd", true},
		{"containerd", "name: cri-o", "alongside it is containerd", true},
		{"containerd", "name: docker, docker: {external: true}", "The bundle's containerd stays", false},
	} {
		f := facts.Host{Docker: fitDocker(), Kubernetes: facts.Kubernetes{Runtime: c.from}}
		f.Docker.ContainerdRoot = "/srv/containerd"
		f.Docker.ContainerdBundled = c.from == "containerd"
		in := component.Context{Cluster: load(t, "runtime: {"+c.to+"}\n"), Bundle: bundle.NewSet(testBundle()),
			Hosts: map[string]facts.Host{"cp1": f}}
		if got := changeFinding(in, in.Cluster.Hosts[0]); got.Blocks() != c.blocks ||
			!strings.Contains(got.Message, c.says) {
			t.Errorf("from %s to %s: got %+v; want %q", c.from, c.to, got, c.says)
		}
	}
}

// containerd's root cannot move while an external Docker uses it: a reset would delete the new root, including Docker's
// data.
func TestRootStaysBelowOwnDocker(t *testing.T) {
	f := facts.Host{Docker: fitDocker(), Kubernetes: facts.Kubernetes{Runtime: "containerd", RuntimeRoot: "/old"}}
	f.Docker.ContainerdRoot = "/old"
	in := component.Context{Cluster: load(t, ""), Hosts: map[string]facts.Host{"cp1": f}}
	if got := moveFinding(in, in.Cluster.Hosts[0]); !got.Blocks() {
		t.Errorf("got %+v; want a blocking finding", got)
	}
}
