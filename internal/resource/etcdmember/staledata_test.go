package etcdmember_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/client/etcd/etcdtest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const manifestDir, dataDir = "/etc/kubernetes/manifests", "/data/etcd"

// staleHost returns a machine that has the manifest and the data of a member, and the resource that sets them aside.
func staleHost(t *testing.T, c *etcdtest.Cluster, id string) (*hosttest.Machine, *resource.Env, etcdmember.StaleData) {
	t.Helper()
	m := hosttest.New("cp3", nil)
	m.SetRuntime(&hosttest.Runtime{})
	env := m.Env(nil)
	for file, content := range map[string]string{
		"/etc/kubernetes/pki/etcd/ca.crt":                 string(c.CA),
		"/etc/kubernetes/pki/etcd/healthcheck-client.crt": string(c.Certificate),
		"/etc/kubernetes/pki/etcd/healthcheck-client.key": string(c.Key),
		manifestDir + "/etcd.yaml":                        "kind: Pod\n",
		dataDir + "/" + etcdtest.SegmentPath:              etcdtest.Segment(id, "c1", 1, 2),
	} {
		resourcetest.WriteFile(t, env, file, content)
	}
	return m, env, etcdmember.StaleData{Pod: "etcd", ManifestDir: manifestDir, DataDir: dataDir, MemberID: id,
		ClusterID: "c1", Servers: []string{c.URL("cp1"), c.URL("cp2")}}
}

func TestStaleDataNeedsProof(t *testing.T) {
	c, _, _ := withEtcd(t, "cp1", "cp2", "cp3")
	refused := func(id, says string) {
		t.Helper()
		m, env, r := staleHost(t, c, id)
		before := m.State()
		if err := resource.Ensure(t.Context(), env, r); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v; want %q", err, says)
		}
		if !maps.Equal(before, m.State()) {
			t.Errorf("the host changed, although %s", says)
		}
	}

	refused(c.ID("cp3"), "etcd still lists its member")
	c.Stop("cp1")
	c.Stop("cp3")
	refused("dead", "no reachable etcd member has quorum")
}

func TestStaleDataResumes(t *testing.T) {
	c, _, _ := withEtcd(t, "cp1", "cp2")
	for point, finished := 0, false; !finished; point++ {
		m, env, r := staleHost(t, c, "dead")
		left := point
		m.Before = func(string) error {
			left--
			if left < 0 {
				return errors.New("interrupted")
			}
			return nil
		}

		finished = resource.Ensure(t.Context(), env, r) == nil
		m.Before = nil
		manifests, _ := env.Files.List(manifestDir)
		_, err := etcdmember.DataOwner(env, dataDir)
		if err != nil && slices.Contains(manifests, "etcd.yaml") {
			t.Errorf("interrupted at %d, the old manifest would start etcd on an empty directory", point)
		}
		if err == nil && len(manifests) == 0 {
			t.Errorf("interrupted at %d, no manifest records where the stale data is", point)
		}

		if finished && len(manifests) > 0 {
			t.Errorf("%v is left among the manifests", manifests)
		}
		if err := resource.Ensure(t.Context(), env, r); err != nil {
			t.Fatalf("interrupted at %d: %v", point, err)
		}

		names, err := env.Files.List(dataDir)
		if err != nil || len(names) != 1 || !strings.HasPrefix(names[0], "member.aside-") {
			t.Fatalf("interrupted at %d, the data directory holds %v, %v", point, names, err)
		}
		kept := dataDir + "/" + names[0] + strings.TrimPrefix(etcdtest.SegmentPath, "member")
		if resourcetest.Content(t, env, kept) != etcdtest.Segment("dead", "c1", 1, 2) {
			t.Errorf("interrupted at %d, the data is not kept", point)
		}

		resourcetest.WriteFile(t, env, dataDir+"/"+etcdtest.SegmentPath, etcdtest.Segment("beef", "c1"))
		if got := pendingChanges(t, r, env); got != "" {
			t.Errorf("the replacement's data would change: %s", got)
		}
	}
}

func TestRolledBack(t *testing.T) {
	const panicked = "panic: tocommit(16) is out of range [lastIndex(9)]. Was the raft log corrupted, truncated, or lost?"
	const badFlag = "flag provided but not defined: -quota"
	for _, c := range []struct {
		name      string
		exits     []string // the output of exited containers, oldest first
		restarted bool     // a newer container is running
		lastIndex uint64
		want      bool
	}{
		{"crash-looping", []string{panicked}, false, 9, true},
		{"about to panic again", []string{panicked}, true, 9, true},
		{"caught up since", []string{panicked}, true, 20, false},
		{"got other data since", []string{panicked}, false, 3, false},
		{"a bad flag after an old panic", []string{panicked, badFlag}, false, 9, false},
		{"another panic", []string{"panic: runtime error: index out of range [9]"}, false, 9, false},
		{"never exited", nil, true, 9, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := hosttest.New("cp3", nil)
			env := m.Env(nil)
			resourcetest.WriteFile(t, env, dataDir+"/"+etcdtest.SegmentPath, etcdtest.Segment("a", "c1", c.lastIndex))
			runtime := &hosttest.Runtime{Pods: []*cri.PodSandbox{resourcetest.Sandbox("p", "kube-system", "etcd-cp3")},
				Ended: map[string]*cri.ContainerStatus{}}
			add := func(state cri.ContainerState, output string) {
				id := string(rune('a' + len(runtime.Containers)))
				runtime.Containers = append(runtime.Containers, &cri.Container{Id: id, PodSandboxId: "p", State: state,
					Metadata: &cri.ContainerMetadata{Name: "etcd"}, CreatedAt: int64(len(runtime.Containers))})
				runtime.Ended[id] = &cri.ContainerStatus{LogPath: "/var/log/" + id}
				resourcetest.WriteFile(t, env, "/var/log/"+id, "2026-01-01T00:00:00Z stderr F "+output+"\n")
			}

			for _, output := range c.exits {
				add(cri.ContainerState_CONTAINER_EXITED, output)
			}

			if c.restarted {
				add(cri.ContainerState_CONTAINER_RUNNING, "starting")
			}
			m.SetRuntime(runtime)
			if got := etcdmember.RolledBack(t.Context(), env, "etcd", dataDir); got != c.want {
				t.Errorf("got %t; want %t", got, c.want)
			}
		})
	}
}
