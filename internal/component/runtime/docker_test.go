package runtime

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
)

func fitDocker() facts.Docker {
	return facts.Docker{External: true, Root: "/srv/docker", API: "1.45", OldestAPI: "1.24", CgroupDriver: "systemd",
		LogDriver: "json-file"}
}

func TestDockerSteps(t *testing.T) {
	b := testBundle()
	b.Optional = []string{"docker"}
	b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Programs, Name: "docker",
		Blobs: []bundle.Blob{{Digest: hash("e"), MediaType: bundle.ProgramLayer, Title: criDockerd}}})
	for _, name := range []string{"docker", "cri-dockerd-tools"} {
		b.Parts = append(b.Parts,
			bundle.Part{Kind: bundle.Image, Name: "kubewright.dev/host-" + name + ":1", Digest: hash("f").String()})
	}

	returned := fitDocker()
	returned.ContainerdRoot = "/srv/containerd"
	returned.ContainerdBundled = true
	for name, c := range map[string]struct {
		runtime string
		host    facts.Host
	}{
		"docker":          {`proxy: {url: "http://proxy.example:3128"}`, server},
		"docker-external": {"docker: {external: true}", facts.Host{Docker: fitDocker()}},
		"docker-returned": {"docker: {external: true}", facts.Host{Docker: returned}},
	} {
		in := component.Context{Bundle: bundle.NewSet(b), Hosts: map[string]facts.Host{"w1": c.host},
			All:     component.List{Component()},
			Cluster: load(t, strings.Replace(customized, "runtime: {", "runtime: {name: docker, "+c.runtime+", ", 1))}
		in.Cluster.Registries[0].HostCAs = "/etc/kubernetes/pki/ca.crt"
		steps, problems := Steps(in)
		plantest.Golden(t, name, steps, problems)
	}
}

func TestUnfitDocker(t *testing.T) {
	for _, c := range []struct {
		says, runtime string
		blocks        bool
		change        func(*facts.Docker)
	}{
		{"has no docker.service", "", true, func(d *facts.Docker) { *d = facts.Docker{} }},
		{"1.24 to 1.41", "", true, func(d *facts.Docker) { d.API = "1.41" }},
		{"1.47 to 1.100", "", true, func(d *facts.Docker) { d.OldestAPI, d.API = "1.47", "1.100" }},
		{"log driver local", "", false, func(d *facts.Docker) { d.LogDriver = "local" }},
		{"is not responding", "docker", false, func(d *facts.Docker) { d.Unreachable = "stopped" }},
		{"from the bundle", "docker", true, func(d *facts.Docker) { *d = facts.Docker{Bundled: true} }},
		{"from the bundle", "cri-o", true, func(*facts.Docker) {}},
	} {
		f := facts.Host{Docker: fitDocker(), Kubernetes: facts.Kubernetes{Runtime: c.runtime}}
		c.change(&f.Docker)
		got := checkExternalDocker(load(t, ""), f)
		if len(got) != 1 || got[0].Blocks() != c.blocks || !strings.Contains(got[0].Message, c.says) {
			t.Errorf("%s, blocks %v: got %+v", c.says, c.blocks, got)
		}
	}
}
