package gather

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestBundledDockerReportsWhatDoesNotBelongToPods(t *testing.T) {
	const pod = `{"Name": "/k8s_POD_web", "Config": {"Labels": {"io.kubernetes.docker.type": "podsandbox"}}}`
	anonymous := strings.Repeat("0f", 32)
	env := hosttest.New("m", nil).Env(nil)
	for name, content := range map[string]string{
		facts.UnitDir + "/" + facts.DockerContainerdUnit: "",
		facts.DockerConfig: `{"data-root": "/data"}`,

		"/data/containers/aa/config.v2.json": pod,
		"/data/containers/bb/config.v2.json": `{"Name": "/wiki", "Config": {"Labels": {}}}`,
		"/data/containers/cc/config.v2.json": "", // truncated by a power failure
		"/data/containers/dd/hostname":       "", // Docker is creating or deleting it

		"/data/volumes/metadata.db":                   "",
		"/data/volumes/pages/_data/index":             "",
		"/data/volumes/" + anonymous + "/_data/cache": "",
	} {
		if err := env.Files.Write(name, resource.Attributes{Mode: 0o644}, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}

	g := gatherer{ctx: t.Context(), env: env}
	docker := g.docker(resource.UnitState{})
	if got, want := docker.UserContainers, []string{"cc", "wiki"}; !slices.Equal(got, want) {
		t.Errorf("UserContainers = %q; want %q", got, want)
	}
	if got, want := docker.UserVolumes, []string{"pages"}; !slices.Equal(got, want) {
		t.Errorf("UserVolumes = %q; want %q", got, want)
	}
}
