package runtime

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
)

func TestChangeFinding(t *testing.T) {
	for _, c := range []struct {
		is     facts.Kubernetes
		says   string
		blocks bool
	}{
		{facts.Kubernetes{Runtime: "docker"}, "images are copied. Then docker is " +
			"removed with all in /var/lib/docker,", false},
		{facts.Kubernetes{Runtime: "cri-o", RuntimeRoot: "/data/images2"}, "are pulled again", false},
		{facts.Kubernetes{Runtime: "cri-o", RuntimeRoot: "/data/images"}, "cannot share /data/images", true},
		{facts.Kubernetes{Runtime: "cri-o", RuntimeRoot: "/data/images/in"}, "cannot share", true},
		{facts.Kubernetes{Runtime: "docker", KubeletVersion: "v1.36.8"}, "during a minor upgrade", true},
		{facts.Kubernetes{Runtime: "docker", RuntimeDown: true}, "no image can be copied", true},
	} {
		in := component.Context{Cluster: load(t, "runtime: {root: /data/images}\n"), Bundle: testBundle(),
			Hosts: map[string]facts.Host{"cp1": {Kubernetes: c.is}}}
		if got := changeFinding(in, in.Cluster.Hosts[0]); got.Blocks != c.blocks ||
			!strings.Contains(got.Message, c.says) {
			t.Errorf("it says %+v; want %q", got, c.says)
		}
	}
}

func TestChangeBesideOwnDocker(t *testing.T) {
	for _, c := range []struct {
		from, to, says string
		blocks         bool
	}{
		{"docker", "root: /srv/containerd", "images are copied. Docker stays", false},
		{"docker", "name: containerd", "would lose what its containerd has in /srv/containerd", true},
		{"cri-o", "root: /srv/containerd", "that are not of Pods. Docker stays", false},
		{"docker", "name: cri-o", "only containerd", true},
		{"containerd", "name: cri-o", "only containerd", true},
		{"containerd", "name: docker, docker: {external: true}", "The bundle's containerd stays", false},
	} {
		f := facts.Host{Docker: fitDocker(), Kubernetes: facts.Kubernetes{Runtime: c.from}}
		f.Docker.ContainerdRoot, f.Docker.ContainerdBundled = "/srv/containerd", c.from == "containerd"
		in := component.Context{Cluster: load(t, "runtime: {"+c.to+"}\n"), Bundle: testBundle(),
			Hosts: map[string]facts.Host{"cp1": f}}
		if got := changeFinding(in, in.Cluster.Hosts[0]); got.Blocks != c.blocks ||
			!strings.Contains(got.Message, c.says) {
			t.Errorf("from %s to %s it says %+v; want %q", c.from, c.to, got, c.says)
		}
	}
}

// A reset would delete the new root, with all that Docker has put there since.
func TestRootStaysBelowOwnDocker(t *testing.T) {
	f := facts.Host{Docker: fitDocker(), Kubernetes: facts.Kubernetes{Runtime: "containerd", RuntimeRoot: "/old"}}
	f.Docker.ContainerdRoot = "/old"
	in := component.Context{Cluster: load(t, ""), Hosts: map[string]facts.Host{"cp1": f}}
	if got := moveFinding(in, in.Cluster.Hosts[0]); !got.Blocks {
		t.Errorf("it says %+v", got)
	}
}
