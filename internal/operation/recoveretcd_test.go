package operation_test

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

const etcdManifest = "/etc/kubernetes/manifests/etcd.yaml"

// lostQuorum simulates three control planes without a quorum, of which c3 is unreachable. The etcd members exist only
// as facts.
type lostQuorum struct {
	machines map[string]*hosttest.Machine
	etcd     map[string]facts.Etcd
	serving  sync.WaitGroup
}

type anyLock struct{}

func (anyLock) TryLock(agent.Holder) (func(), *agent.Holder, error) { return func() {}, nil, nil }

func newLostQuorum(t *testing.T) *lostQuorum {
	t.Helper()
	l := &lostQuorum{machines: map[string]*hosttest.Machine{}, etcd: map[string]facts.Etcd{}}
	for _, name := range []string{"c1", "c2"} {
		m := hosttest.New(name, nil)
		m.SetRuntime(new(hosttest.Runtime))
		for path, content := range map[string]string{etcdManifest: "begun with\n",
			"/var/lib/etcd/member/wal/0.wal": "data of " + name, bootFile: "boot 1\n"} {
			if err := m.Env(nil).Files.Write(path, resource.Attributes{Mode: 0o600},
				strings.NewReader(content)); err != nil {
				t.Fatal(err)
			}
		}
		l.machines[name] = m
		l.etcd[name] = facts.Etcd{Data: true, Log: true, ID: name, Unhealthy: "no leader",
			InitialCluster: "c1=https://10.0.0.1:2380"}
	}
	t.Cleanup(l.serving.Wait)
	return l
}

func (l *lostQuorum) open(t *testing.T) *engine.Session {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml",
		[]byte(
			"apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\nhosts:\n"+
				"- {name: \"c[1-3]\", address: \"10.0.0.[1-3]\", roles: [control-plane]}\n"))
	if err != nil {
		t.Fatal(err)
	}

	s, err := operation.Open(t.Context(), engine.Options{
		Cluster: &cluster.Cluster{Cluster: spec}, Holder: agent.Holder{Run: "run 1"}, Events: func(event.Event) {},
		Blobs: noBlobs{}, Run: run.Options{HealthyWithin: time.Millisecond},
		Connect: func(_ context.Context, h v1alpha1.Host, _ func(string)) (io.ReadWriteCloser, error) {
			m := l.machines[h.Name]
			if m == nil {
				return nil, errors.New("no route to host")
			}

			here, there := net.Pipe()
			l.serving.Go(func() {
				_ = server.Serve(context.Background(), there, server.ServeOptions{Env: *m.Env(nil), Lock: anyLock{},
					Facts: func(_ context.Context, env *resource.Env) (facts.Host, error) {
						return facts.Host{Hostname: h.Name, Clock: env.Kernel.Now(),
							Identity: facts.Identity{Machine: "machine of " + h.Name, Cluster: "x",
								ClusterName: "prod"},
							Kubernetes: facts.Kubernetes{Formed: true, Etcd: l.etcd[h.Name]}}, nil
					}}) // a failure shows up in the test's results
			})
			return here, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func (l *lostQuorum) content(t *testing.T, host, path string) string {
	t.Helper()
	f, err := l.machines[host].Env(nil).Files.Open(path)
	if err != nil {
		return ""
	}
	b, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// A recovery stops the other members before it makes the survivor a single-member cluster. It fails at that point,
// since no real etcd runs here, and resumes on the next attempt.
func TestRecoverEtcd(t *testing.T) {
	l := newLostQuorum(t)
	b := &bundle.Bundle{Kubernetes: "v1.37.1",
		Parts: []bundle.Part{{Kind: bundle.Image, Name: "registry.k8s.io/etcd:3.7.3-0",
			Digest: v1.Hash{Algorithm: "sha256", Hex: strings.Repeat("e", 64)}.String()}}}
	recovers := func(answer error) (operation.EtcdRecovery, error) {
		var seen operation.EtcdRecovery
		err := operation.RecoverEtcd(t.Context(), l.open(t), bundle.NewSet(b), facts.MainEtcd, "c1",
			func(r operation.EtcdRecovery) error {
				seen = r
				return answer
			})
		return seen, err
	}
	asFound := l.machines["c2"].State()
	r, err := recovers(engine.ErrDeclined)
	if !errors.Is(err, engine.ErrDeclined) || r.Again || !slices.Equal(r.Ends, []string{"c2"}) ||
		!slices.Equal(r.Unreachable, []string{"c3"}) || len(r.Plan.Steps) != 2 {
		t.Fatalf("a declined recovery showed %+v and returned %v; want a first attempt of 2 steps that ends c2 and "+
			"lists c3 as unreachable, and %v", r, err, engine.ErrDeclined)
	}
	if now := l.machines["c2"].State(); now["path "+etcdManifest] != asFound["path "+etcdManifest] ||
		l.content(t, "c1", etcdManifest) != "begun with\n" {
		t.Error("a declined recovery made changes")
	}

	_, err = recovers(nil)
	if err == nil || !strings.Contains(err.Error(), "c1: ") ||
		!strings.Contains(err.Error(), "run the same command again before anything else") {
		t.Errorf("the recovery returned %v; want a failure on c1 with the advice to run the command again", err)
	}
	aside, _ := l.machines["c2"].Env(nil).Files.List("/var/lib/etcd")
	if l.content(t, "c2", etcdManifest) != "" || len(aside) != 1 || !strings.HasPrefix(aside[0], "member.aside-") {
		t.Errorf("c2 still has a member, or its data was not moved aside: %v", aside)
	}
	if m := l.content(t, "c1", etcdManifest); !strings.Contains(m, "--force-new-cluster=true\n") {
		t.Errorf("c1 has\n%s", m)
	}
	if l.content(t, "c1", "/var/lib/etcd/member/wal/0.wal") != "data of c1" {
		t.Error("the surviving member's data is gone")
	}

	l.etcd["c2"] = facts.Etcd{}
	l.etcd["c1"] = facts.Etcd{Data: true, Log: true, ID: "c1", Quorum: true,
		Members: []facts.EtcdMember{{ID: "c1", Name: "c1"}}, InitialCluster: "c1=https://10.0.0.1:2380"}
	r, err = recovers(nil)
	if err == nil || !r.Again || !strings.Contains(err.Error(), "may still drop all other members") {
		t.Errorf("the repeated recovery showed %+v and returned %v; want Again, and an error that etcd may still "+
			"drop members", r, err)
	}
	if m := l.content(t, "c1", etcdManifest); m == "" || strings.Contains(m, "force-new-cluster") {
		t.Errorf("c1 has\n%s", m)
	}

	l.etcd["c2"] = facts.Etcd{ID: "c2", Quorum: true}
	if _, err := recovers(nil); err == nil || !strings.Contains(err.Error(), "nothing to recover") {
		t.Errorf("with a quorum: %v", err)
	}
}

// One remaining host out of three is enough, even though it cannot take a majority of the locks.
func TestRecoverEtcdOfTheLastHost(t *testing.T) {
	l := newLostQuorum(t)
	delete(l.machines, "c2")
	b := &bundle.Bundle{Kubernetes: "v1.37.1",
		Parts: []bundle.Part{{Kind: bundle.Image, Name: "registry.k8s.io/etcd:3.7.3-0",
			Digest: v1.Hash{Algorithm: "sha256", Hex: strings.Repeat("e", 64)}.String()}}}
	var unreachable []string
	err := operation.RecoverEtcd(t.Context(), l.open(t), bundle.NewSet(b), facts.MainEtcd, "c1",
		func(r operation.EtcdRecovery) error {
			unreachable = r.Unreachable
			return nil
		})
	if err == nil || !strings.Contains(err.Error(), "run the same command again") ||
		!slices.Equal(unreachable, []string{"c2", "c3"}) || !strings.Contains(l.content(t, "c1", etcdManifest),
		"force-new-cluster") {
		t.Errorf("the recovery listed %q as unreachable and returned %v; want c2 and c3, the advice to run it "+
			"again, and force-new-cluster in the manifest", unreachable, err)
	}

	if err := operation.RecoverEtcd(t.Context(), l.open(t), bundle.NewSet(b), facts.MainEtcd, "c2",
		func(operation.EtcdRecovery) error {
			return nil
		}); err == nil || !strings.Contains(err.Error(), "no route to host") {
		t.Errorf("recovering from an unreachable host returned %v", err)
	}
}
