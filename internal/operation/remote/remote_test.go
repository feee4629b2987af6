package remote

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/local"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// localShell runs real processes, with the host's name in $HOST.
type localShell string

func (host localShell) Run(ctx context.Context, c resource.Command) (resource.Output, error) {
	c.Env = []string{"HOST=" + string(host)}
	return local.Exec{}.Run(ctx, c)
}

// inMemory connects to agents of the cluster prod in this process. The names down, silent, unready and foreign select
// faults. The test waits for all agents to exit.
func inMemory(t *testing.T) fleet.Connect {
	var agents sync.WaitGroup
	t.Cleanup(agents.Wait)
	return func(ctx context.Context, h v1alpha1.Host, _ func(string)) (io.ReadWriteCloser, error) {
		f := facts.Host{Identity: facts.Identity{Cluster: "1", ClusterName: "prod"}}
		f.Kubernetes.API = h.Name != "unready"
		switch h.Name {
		case "down":
			return nil, errors.New("down: no route to host")
		case "silent":
			<-ctx.Done()
			return nil, ctx.Err()
		case "foreign":
			f.Identity.ClusterName = "staging"
		}

		env := hosttest.New(h.Name, nil).Env(nil)
		env.Exec = localShell(h.Name)
		identity := strings.NewReader(`{"cluster": "1", "clusterName": "` + f.Identity.ClusterName + `"}`)
		if err := env.Files.Write(files.IdentityPath, resource.Attributes{Mode: 0o600}, identity); err != nil {
			return nil, err
		}

		client, agent := net.Pipe()
		agents.Go(func() {
			_ = server.Serve(context.Background(), agent, server.ServeOptions{Env: *env, // the client sees errors
				Facts: func(context.Context, *resource.Env) (facts.Host, error) { return f, nil }})
		})
		return client, nil
	}
}

func hostsNamed(names string) (hosts []v1alpha1.Host) {
	for name := range strings.FieldsSeq(names) {
		hosts = append(hosts, v1alpha1.Host{Name: name, Roles: []v1alpha1.Role{v1alpha1.ControlPlane},
			InternalAddresses: []string{"127.0.0.1"}})
	}
	return hosts
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
