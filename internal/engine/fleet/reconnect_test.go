package fleet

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
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

type freeLock struct{}

func (freeLock) TryLock(agent.Holder) (func(), *agent.Holder, error) { return func() {}, nil, nil }

func TestStepsRunOnlyOnThePlannedMachine(t *testing.T) {
	planned := facts.Identity{Machine: "a", Cluster: "ours"}
	for name, c := range map[string]struct {
		then facts.Identity
		want string
	}{
		"the same":        {then: planned},
		"half reset":      {then: facts.Identity{Machine: "a"}},
		"another machine": {facts.Identity{Machine: "b"}, "a different machine responds"},
		"another cluster": {facts.Identity{Machine: "a", Cluster: "x", ClusterName: "prod"}, "another cluster, prod"},
	} {
		t.Run(name, func(t *testing.T) {
			env := hosttest.New("m1", nil).Env(nil)
			err := env.Files.Write("/proc/sys/kernel/random/boot_id", resource.Attributes{}, strings.NewReader("x\n"))
			if err != nil {
				t.Fatal(err)
			}
			var serving sync.WaitGroup
			defer serving.Wait()
			identity := planned
			connect := func(context.Context, v1alpha1.Host, func(string)) (io.ReadWriteCloser, error) {
				here, there := net.Pipe()
				reported := facts.Host{Identity: identity}
				serving.Go(func() { // a failure shows up in the client
					_ = server.Serve(t.Context(), there, server.ServeOptions{Env: *env, Lock: freeLock{},
						Facts: func(context.Context, *resource.Env) (facts.Host, error) { return reported, nil }})
				})
				return here, nil
			}
			hosts := []v1alpha1.Host{{Name: "m1"}}
			f := New(hosts, connect, nil, nil, func(event.Event) {})
			defer f.Close()
			err = errors.Join(f.GatherFacts(t.Context()), f.LockMajority(t.Context(), hosts, agent.Holder{Run: "1"}, 0))
			if err != nil {
				t.Fatal(err)
			}

			identity = c.then
			f.members["m1"].client.Close()
			_, err = f.LockedHost(t.Context(), "m1")
			if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}
