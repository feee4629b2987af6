package etcd

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

func TestLostMemberStopsBeforeItsReplacementIsAdded(t *testing.T) {
	lost := func() *fakeCluster { return identified().host("cp3", func(e *facts.Etcd) { *e = facts.Etcd{} }) }
	added := func(m *facts.EtcdMember) { m.Name, m.Learner = "", true }
	const leaves, stops, joins = "cp1 etcd member cp3 leaves, ", "cp3 etcd ends, ",
		"cp1 etcd member cp3 comes, cp1 etcd member cp3 votes"
	cl := threePlanes(t, "")
	for _, c := range []struct {
		name string
		is   *fakeCluster
		want string
	}{
		{"the old member is listed", lost(), leaves + stops + joins},
		{"the old member was removed", lost().removed("cp3"), stops + joins},
		{"the new member was added, and may be starting", lost().member("cp3", added), joins},
		{"the host has no manifest", identified().fresh("cp3"), leaves + joins},
		{"the data is stale, and needs proof first", identified().rolledBack("cp3"), leaves + joins},
	} {
		t.Run(c.name, func(t *testing.T) {
			steps := Members(MembershipInput{Cluster: cl, Etcd: cl.MainEtcd(), Hosts: c.is.facts()}).Steps
			var names []string
			for i, s := range steps {
				names = append(names, s.StepID.String())
				if i > 0 && !slices.ContainsFunc(s.Requires, func(c plan.Prerequisite) bool {
					return reflect.DeepEqual(c, plan.After(steps[i-1].StepID))
				}) {
					t.Errorf("%s does not wait for %s", s.StepID, steps[i-1].StepID)
				}

				// The old Pod may have written a log since the facts were gathered, so the data goes in any case.
				want := []resource.Resource{
					staticpod.Stopped{Names: []string{"etcd"}, Dir: staticpod.Dir, AtOnce: true},
					files.SetAside{Path: "/var/lib/etcd/member"},
				}
				if s.Host == "cp3" && !reflect.DeepEqual(s.Resources, want) {
					t.Errorf("%s has the resources %+v; want %+v", s.StepID, s.Resources, want)
				}
			}

			if got := strings.Join(names, ", "); got != c.want {
				t.Errorf("the steps are %q; want %q", got, c.want)
			}
			all, _ := Steps(component.Context{Cluster: cl, Hosts: c.is.facts(), Bundle: bundle.NewSet(testBundle())})
			seen := map[resource.ID]bool{}
			for _, s := range slices.DeleteFunc(all, func(s plan.Step) bool { return s.Host != "cp3" }) {
				for _, r := range s.Resources {
					if seen[r.ID()] {
						t.Errorf("cp3 has %s twice, which the engine refuses", r.ID())
					}
					seen[r.ID()] = true
				}
			}
			if len(seen) == 0 {
				t.Error("Steps() has no resources on cp3; want those of its member")
			}
		})
	}
}

func TestAPIServerIsKilledOnlyIfItUsesAReplacedMember(t *testing.T) {
	cl := threePlanes(t, "")
	for servers, want := range map[string][]string{
		"https://127.0.0.1:2379":  {"cp3"},
		"https://192.0.2.99:2379": nil, // a move from dedicated hosts is unfinished
	} {
		hosts := identified().host("cp3", func(e *facts.Etcd) { e.Log = false }).facts()
		for name, f := range hosts {
			f.Kubernetes.API = true // cp3's member is still running, so its API server is ready too
			f.Kubernetes.Manifests = map[string]string{"etcd.yaml": "", "kube-apiserver.yaml": ""}
			f.Kubernetes.Settings = map[string]string{facts.EtcdServers: servers}
			hosts[name] = f
		}

		steps, _ := Steps(component.Context{Cluster: cl, Hosts: hosts, Bundle: bundle.NewSet(testBundle())})
		var got []string
		for _, s := range steps {
			for _, probe := range s.Ensures {
				if runs, ok := probe.(staticpod.Runs); ok && runs.BlocksAPIServer {
					got = append(got, s.Host)
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("API servers that use %s may be killed on %q; want %q", servers, got, want)
		}
	}
}
