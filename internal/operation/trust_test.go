package operation

import (
	"context"
	"io"
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// inventoryEntry returns the entry of a host whose machine ID is "machine of NAME".
func inventoryEntry(name, address string, role v1alpha1.Role) facts.InventoryHost {
	return facts.InventoryHost{Name: name, Address: address, InternalAddresses: []string{address},
		Roles: []string{string(role)}, Machine: "machine of " + name}
}

// inventoryWith returns the inventory of a cluster's hosts with further entries.
func inventoryWith(c *cluster.Cluster, more ...facts.InventoryHost) *facts.Inventory {
	known := &facts.Inventory{Hosts: more}
	for _, h := range c.Hosts {
		known.Hosts = append(known.Hosts, inventoryEntry(h.Name, h.Address, h.Roles[0]))
	}
	return known
}

// planReported plans a running cluster with real agents that report the given facts, by address. It returns the steps
// and findings, and the names of the hosts outside the cluster file that the session connected to.
func planReported(t *testing.T, w all.Input, at map[string]facts.Host) (in plan.Input, contacted []string) {
	t.Helper()
	var mu sync.Mutex
	s, err := Open(t.Context(), engine.Options{Cluster: w.Cluster, Events: func(event.Event) {},
		Connect: func(_ context.Context, h v1alpha1.Host, _ func(string)) (io.ReadWriteCloser, error) {
			mu.Lock()
			defer mu.Unlock()
			if w.Cluster.Host(h.Name) == nil {
				contacted = append(contacted, h.Name)
			}

			env := hosttest.New(h.Name, nil).Env(nil)
			err := env.Files.Write("/proc/sys/kernel/random/boot_id", resource.Attributes{}, strings.NewReader("x\n"))
			here, there := net.Pipe()
			go func() {
				// the agent stops when the session ends
				_ = server.Serve(t.Context(), there, server.ServeOptions{Env: *env,
					Facts: func(context.Context, *resource.Env) (facts.Host, error) { return at[h.Address], nil }})
			}()
			return here, err
		}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	v, err := s.Snapshot(t.Context(), engine.Needs{Renames: true, Leaving: true})
	if err != nil || len(v.Missing) > 0 {
		t.Fatalf("the snapshot has the error %v and the unreachable hosts %v; want neither", err, v.Missing)
	}
	v.Details = details{keys: w.Keys, external: etcd.RecordedExternal(v.Cluster, v.Hosts, v.Leaving)}
	r, err := Apply{Components: all.Standard(clustertest.Everything())}.Next(v)
	if err != nil {
		t.Fatal(err)
	}
	in = plan.Input{Steps: r.Steps, Groups: r.Groups, Problems: r.Findings, Hosts: r.Complete.Hosts}
	return in, contacted
}

func TestOnlyControlPlanesDecideWhichHostsLeave(t *testing.T) {
	old := inventoryEntry("old", "10.0.0.99", v1alpha1.Worker)
	oldPlane := inventoryEntry("old", "10.0.0.99", v1alpha1.ControlPlane)
	neverSeen := facts.InventoryHost{Name: "old", Address: "10.0.0.22", Roles: []string{"worker"}}
	option := facts.InventoryHost{Name: "old", Address: "-oProxyCommand=true", Roles: []string{"worker"}}
	for _, c := range []struct {
		name              string
		listedBy          string // the prefix of the hosts whose inventory has the entry
		entry             facts.InventoryHost
		claimed           bool // w1 reports the machine ID of the entry
		contacts, resets  bool
		blocksWithMessage string
	}{
		{name: "control planes list a host", listedBy: "cp", entry: old, contacts: true, resets: true},
		{name: "a worker lists another machine", listedBy: "w1", entry: old},
		{name: "a worker lists a host of the file", listedBy: "w1", entry: neverSeen},
		{name: "the address now belongs to a host of the file", listedBy: "cp", entry: neverSeen, contacts: true},
		{name: "the entry is malformed", listedBy: "cp", entry: option},
		{name: "a worker claims to be a removed control plane", listedBy: "cp", entry: oldPlane, claimed: true,
			contacts: true, resets: true, blocksWithMessage: "w1 at 10.0.0.21 reports the machine ID of old"},
		{name: "a worker claims to be a removed worker", listedBy: "cp", entry: old, claimed: true,
			contacts: true, resets: true, blocksWithMessage: "w1 at 10.0.0.21 reports the machine ID of old"},
	} {
		w := alltest.Topologies(t)["running, nothing changes"].Input(t)
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				at := map[string]facts.Host{old.Address: clustertest.HostInCluster("old", "id")}
				for _, h := range w.Cluster.Hosts {
					f := w.Hosts[h.Name]
					f.Identity = clustertest.HostInCluster(h.Name, "id").Identity
					f.Identity.ClusterName = w.Cluster.Name
					if c.claimed && h.Name == "w1" {
						f.Identity.Machine = c.entry.Machine
					}
					if strings.HasPrefix(h.Name, c.listedBy) {
						f.Inventory = inventoryWith(w.Cluster, c.entry)
					} else if w.Cluster.RunsStaticPods(h) {
						f.Inventory = inventoryWith(w.Cluster)
					}
					at[h.Address] = f
				}

				in, contacted := planReported(t, w, at)
				leaves := slices.ContainsFunc(in.Steps, func(s plan.Step) bool { return s.Leaves != "" })
				resets := slices.ContainsFunc(in.Steps, func(s plan.Step) bool { return s.Resets() })
				if (len(contacted) > 0) != c.contacts || leaves != c.contacts || resets != c.resets {
					t.Errorf("contacted %q; a host leaves: %t; a host is reset: %t", contacted, leaves, resets)
				}
				got := strings.Join(clustertest.Blocking(in.Problems), "\n")
				if (got == "") != (c.blocksWithMessage == "") || !strings.Contains(got, c.blocksWithMessage) {
					t.Errorf("blocking findings are %q, want %q", got, c.blocksWithMessage)
				}
			})
		})
	}
}

// If a host reports another host's machine ID, that ID is not stored for it. Storing it would prevent the real owner
// from being removed when it is later dropped from the cluster file.
func TestMachineIDOfAnotherHostIsNotRecorded(t *testing.T) {
	c := clustertest.Model(t)
	c1 := clustertest.HostInCluster("c1", "x")
	c1.Inventory = inventoryWith(c)
	hosts := map[string]facts.Host{"c1": c1, "w1": clustertest.HostInCluster("c3", "x")}
	got, _ := inventory.Desired(c, hosts, nil, nil, nil)
	if !slices.ContainsFunc(got.Hosts, func(h facts.InventoryHost) bool {
		return h.Name == "w1" && h.Machine == "machine of w1"
	}) {
		t.Errorf("the inventory is %+v", got)
	}
}

func TestHostsStayTrustedUntilTheirMemberIsRemoved(t *testing.T) {
	const url = "https://10.0.0.4:2379" // the address of w1
	members := func(m facts.EtcdMember) facts.Etcd { return facts.Etcd{Members: []facts.EtcdMember{m}} }
	for _, c := range []struct {
		name   string
		role   v1alpha1.Role // the role of w1 in the inventory
		c1, w2 facts.Kubernetes
		want   bool
	}{
		{name: "a worker"},
		{name: "another worker vouches for it", w2: facts.Kubernetes{Etcd: members(facts.EtcdMember{Name: "w1"})}},
		{name: "it was a control plane", role: v1alpha1.ControlPlane, want: true},
		{name: "it was an etcd host", role: v1alpha1.Etcd, want: true},
		{name: "etcd lists it", c1: facts.Kubernetes{Etcd: members(facts.EtcdMember{Name: "w1"})}, want: true},
		{name: "the etcd for events lists its address", want: true,
			c1: facts.Kubernetes{Events: members(facts.EtcdMember{PeerURLs: []string{url}})}},
		{name: "an API server uses it", want: true,
			c1: facts.Kubernetes{Settings: map[string]string{facts.EtcdServers: "https://10.0.0.9:2379," + url}}},
		{name: "an API server stores events there", want: true,
			c1: facts.Kubernetes{Settings: map[string]string{facts.EtcdOverrides: "/events#" + url}}},
	} {
		file := clustertest.Model(t)
		known := inventoryWith(file)
		if c.role != "" {
			known.Hosts[0].Roles = []string{string(c.role)}
		}
		hosts := inventory.CredibleFacts(file, map[string]facts.Host{"c1": {Inventory: known, Kubernetes: c.c1},
			"w1": {Kubernetes: facts.Kubernetes{Etcd: facts.Etcd{Quorum: true}}}, "w2": {Kubernetes: c.w2}})
		if got := hosts["w1"].Kubernetes.Etcd.Quorum; got != c.want {
			t.Errorf("%s: w1 is believed about etcd: %t, want %t", c.name, got, c.want)
		}
	}
}

// A former control plane is trusted about its own CA keys, so that the keys are removed from it. Those keys do not
// count as a surviving copy for the cluster.
func TestCAKeysOnAWorker(t *testing.T) {
	w := alltest.Topologies(t)["running, nothing changes"].Input(t)
	f := w.Hosts["w1"]
	f.Kubernetes.CAs = w.Hosts["cp1"].Kubernetes.CAs
	w.Hosts["w1"] = f
	w.Hosts = inventory.CredibleFacts(w.Cluster, w.Hosts)
	steps, _ := all.Standard(clustertest.Everything())(w)
	if !slices.Equal(clustertest.HostsOf(steps, "no CA keys"), []string{"w1"}) {
		t.Error("the keys stay on the worker")
	}
	if checkKeysSurvive(w.Cluster, w.Hosts, []string{"cp1", "cp2", "cp3"}) == nil {
		t.Error("all control planes may be reset, because a worker claims to have the keys")
	}
}

// Each false claim by a worker would change a decision if it were trusted, and must have no effect after the facts are
// filtered.
func TestClaimsOfAWorkerDecideNothing(t *testing.T) {
	quorum := facts.Kubernetes{Formed: true,
		Etcd: facts.Etcd{ID: "f", Quorum: true, Members: []facts.EtcdMember{{ID: "f", Name: "w1"}}}}
	for _, c := range []struct {
		name   string
		claim  facts.Kubernetes
		decide func(w all.Input) any
	}{
		{"which etcd members are added and removed", quorum, func(w all.Input) any {
			return etcd.Members(etcd.MembershipInput{Cluster: w.Cluster, Etcd: w.Cluster.MainEtcd(), Hosts: w.Hosts})
		}},
		{"whether an etcd member may be reset", quorum, func(w all.Input) any {
			return checkNoMembers(facts.MainEtcd, w.Cluster, w.Hosts, []string{"cp1"}) == nil
		}},
		{"which servers control planes connect to",
			facts.Kubernetes{Settings: map[string]string{facts.EtcdServers: "https://192.0.2.9:2379"}},
			func(w all.Input) any {
				report, _ := etcd.ExternalQuestions(w.Cluster, w.Hosts, "cp1")
				return report.Endpoints
			}},
		{"whether an upgrade has passed the point of no return",
			facts.Kubernetes{Manifests: map[string]string{"etcd.yaml": "registry.k8s.io/etcd:9.9.9-0"}},
			func(w all.Input) any {
				w.Cluster.KubernetesVersion = "v1.37.1"
				state := upgrade.State{Cluster: w.Cluster, Hosts: maps.Clone(w.Hosts)}
				state.Hosts["cp1"] = facts.Host{Kubernetes: facts.Kubernetes{
					Manifests: map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.0"}}}
				_, findings := state.Stage(clustertest.Everything())
				return clustertest.Blocking(findings)
			}},
	} {
		w := alltest.InputFor(t, clustertest.PlanesFile+clustertest.WorkerFile, func(name string, f *facts.Host) {
			if name != "w1" { // the other hosts have etcd data but no quorum
				f.Kubernetes = facts.Kubernetes{Formed: true, Etcd: facts.Etcd{Data: true, Log: true},
					CAs: map[string]facts.CA{pki.Kubernetes: {Key: true}}}
			}
		})

		want := c.decide(w)
		w.Hosts["w1"] = facts.Host{Kubernetes: c.claim}
		if reflect.DeepEqual(c.decide(w), want) {
			t.Errorf("%s: the claim has no effect even when it is believed", c.name)
		}
		w.Hosts = inventory.CredibleFacts(w.Cluster, w.Hosts)
		if got := c.decide(w); !reflect.DeepEqual(got, want) {
			t.Errorf("a worker decides %s: %+v, want %+v", c.name, got, want)
		}
	}
}
