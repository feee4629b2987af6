package container_test

import (
	"context"
	"encoding/base64"
	"io"
	"slices"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestHostPorts(t *testing.T) {
	const (
		port  = `{"HostPort":80,"ContainerPort":8080,"Protocol":"tcp"}`
		ready = cri.PodSandboxState_SANDBOX_READY
		told  = `{"cniVersion":"1.1.0","name":"cbr0","prevResult":{"cniVersion":"1.1.0"},` +
			`"runtimeConfig":{"portMappings":[` + port + `]},"type":"portmap"}`
	)
	for _, c := range []struct {
		name, plugin, ports, rules string
		state                      cri.PodSandboxState
		want                       string
	}{
		{"flushed", "portmap", port, "", ready, told},
		{"rules present", "portmap", port, `id: \"5a4db0c5\"`, ready, ""},
		{"no host port", "portmap", "", "", ready, ""},
		{"another plugin provides host ports", "cilium-cni", port, "", ready, ""},
		{"stopped Pod", "portmap", port, "", cri.PodSandboxState_SANDBOX_NOTREADY, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := hosttest.New("w1", nil)
			env := m.Env(nil)
			config := base64.StdEncoding.EncodeToString([]byte(`{"plugins": [{"type": "` + c.plugin + `"}]}`))
			resourcetest.Write("/var/lib/cni/results/cbr0-5a4db0c5-eth0", `{"containerId": "5a4db0c5", "config": "`+
				config+`", "ifName": "eth0", "networkName": "cbr0", "result": {"cniVersion": "1.1.0"},
				"capabilityArgs": {"portMappings": [`+c.ports+`]}}`)(t, m, env)
			m.SetRuntime(&hosttest.Runtime{Pods: []*cri.PodSandbox{{Id: "5a4db0c5", State: c.state}}})

			rules := c.rules
			got := ""
			m.SetProgram("iptables-save", func(context.Context, resource.Command) (resource.Output, error) {
				return resource.Output{Stdout: rules}, nil
			})
			m.SetProgram("/opt/cni/bin/portmap", func(_ context.Context, c resource.Command) (resource.Output, error) {
				if slices.Contains(c.Env, "CNI_CONTAINERID=5a4db0c5") {
					rules = "5a4db0c5"
				}
				config, err := io.ReadAll(c.Stdin)
				got = string(config)
				return resource.Output{}, err
			})

			resourcetest.Settled(t, container.HostPorts{}, env)
			if got != c.want {
				t.Errorf("portmap was called with %q, want %q", got, c.want)
			}
		})
	}
}
