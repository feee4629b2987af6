package gather

import (
	"context"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestInheritedProxy(t *testing.T) {
	const proxy, loaded = "LANG=C\nhttps_proxy=http://p:3128\n", "\nLoadState=loaded\n"
	for _, c := range []struct {
		name, manager, docker string
		joined, want          bool
	}{
		{"an earlier unit", proxy, "Environment=PATH=/bin" + loaded, true, true},
		{"no proxy", "NO_PROXY=a\nHTTPS_PROXY=\n", "Environment=" + loaded, true, false},
		{"a unit that ignores it", proxy, "Environment=HTTP_PROXY= HTTPS_PROXY=" + loaded, true, false},
		{"the user's drop-in", proxy, "Environment=HTTPS_PROXY=http://q" + loaded, true, false},
		{"no unit", proxy, "Environment=\nLoadState=not-found\n", true, false},
		{"a new host", proxy, "Environment=" + loaded, false, false},
	} {
		m := hosttest.New("m", nil)
		m.SetProgram("systemctl", func(_ context.Context, command resource.Command) (resource.Output, error) {
			outputs := map[string]string{"show-environment": c.manager, "docker.service": c.docker}
			return resource.Output{Stdout: outputs[command.Args[len(command.Args)-1]]}, nil
		})

		g := gatherer{ctx: t.Context(), env: m.Env(nil)}
		node := facts.Kubernetes{Joined: c.joined, Runtime: "docker"}
		got := g.inheritedProxy(facts.Host{Systemd: 252, Kubernetes: node})
		if want := (facts.InheritedProxy{Runtime: c.want}); got != want || len(g.failed) > 0 {
			t.Errorf("%s: inheritedProxy() = %+v with the errors %v; want %+v", c.name, got, g.failed, want)
		}
	}
}
