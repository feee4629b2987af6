package operation

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/component/mounts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/mount"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// clusterWithMount returns a healthy cluster in which one host declares a mount.
func clusterWithMount(t *testing.T, host string, m facts.DeclaredMount) all.Input {
	t.Helper()
	c := clustertest.RingCluster(t, "")
	plane, worker := alltest.RunningHosts(t)
	for _, h := range c.EtcdHosts() {
		plane.Etcd.Members = append(plane.Etcd.Members,
			facts.EtcdMember{ID: "id-" + h.Name, Name: h.Name, PeerURLs: []string{"https://" + h.Address + ":2380"}})
	}

	w := all.Input{Cluster: c, Hosts: map[string]facts.Host{}}
	for i, h := range c.Hosts {
		c.Hosts[i].InternalAddresses = []string{h.Address}
		f := clustertest.Debian(h)
		f.Kubernetes = worker
		if c.HasMember(h) {
			f.Kubernetes = plane
			f.Kubernetes.Etcd.ID = "id-" + h.Name
			f.Kubernetes.Etcd.Quorum = true
		}

		m.File = facts.Fstab
		if h.Name == host {
			f.Mounts.Declared = []facts.DeclaredMount{m}
			if f.Mounts.Unmounted(c.Etcd.DataDir) {
				f.Kubernetes.Etcd = facts.Etcd{}
			}
		}
		w.Hosts[h.Name] = f
	}
	w.Keys = keyring.New(clustertest.Machines{}.Fetch).Current(c, w.Hosts)
	return w
}

func TestMissingMountBlocksOnlyItsHost(t *testing.T) {
	for _, c := range []struct {
		host, point string
		blocks      bool
	}{
		{"cp3", "/var/lib/etcd", true},
		{"cp3", "/var/lib", true},
		{"w1", "/var/lib/containerd", true},
		{"w1", "/var/lib/kubelet", true},
		{"w1", "/var/lib/etcd", false},
		{"cp3", "/var/lib/kubewright/backups", false},
		{"cp3", "/home", false},
	} {
		t.Run(c.host+c.point, func(t *testing.T) {
			w := clusterWithMount(t, c.host, facts.DeclaredMount{Point: c.point})
			steps, problems := all.Standard(clustertest.Everything())(w)
			got := clustertest.Blocking(problems)
			if c.blocks != (len(got) > 0) || len(got) > 1 || (c.blocks &&
				(!strings.HasPrefix(got[0], c.host+": "+c.point+" is not mounted") ||
					!strings.Contains(got[0], `"mount `+c.point+`"`))) {
				t.Errorf("the plan is blocked by %q", got)
			}

			for _, s := range steps {
				if strings.HasPrefix(s.Name, "etcd member ") {
					t.Errorf("the plan changes the members of etcd: %s", s.StepID)
				}
			}

			if err := checkMountsForReset(w.Cluster, w.Hosts, []string{c.host}); c.blocks != (err != nil) {
				t.Errorf("reset: %v", err)
			}
			if err := checkMountsForReset(w.Cluster, w.Hosts, []string{"w2"}); err != nil {
				t.Errorf("reset of another host: %v", err)
			}
			err := checkMountsForRecovery(w.Cluster.MainEtcd(), w.Hosts)
			if (c.blocks && c.host == "cp3") != (err != nil) {
				t.Errorf("etcd recover: %v", err)
			}
		})
	}
}

func TestMissingMountBlocksBootstrap(t *testing.T) {
	w := clusterWithMount(t, "cp3", facts.DeclaredMount{Point: "/var/lib"})
	for name, f := range w.Hosts {
		f.Kubernetes = facts.Kubernetes{}
		w.Hosts[name] = f
	}
	_, problems := all.Standard(clustertest.Everything())(w)
	if !slices.ContainsFunc(problems, func(p plan.Finding) bool { return p.Blocks() && p.Host == "" }) {
		t.Errorf("cp1 and cp2 may bootstrap etcd; the plan is blocked only by %q", clustertest.Blocking(problems))
	}
}

func TestMissingBackupMountBlocksOnlyBackups(t *testing.T) {
	const dir = "/var/lib/kubewright/backups"
	w := clusterWithMount(t, "cp3", facts.DeclaredMount{Point: dir, Unit: "backups.mount"})
	steps, _ := all.Standard(clustertest.Everything())(w)
	var blocked []string
	for _, s := range steps {
		if s.Host == "cp3" && slices.ContainsFunc(s.Resources, func(r resource.Resource) bool {
			return r.ID() == mount.Required{Dir: dir}.ID()
		}) {
			blocked = append(blocked, s.Name)
		}
	}

	if !slices.Equal(blocked, []string{"backups"}) {
		t.Errorf("the steps %q require the mount", blocked)
	}
	if got := mounts.Findings(w.Cluster, w.Hosts); len(got) != 1 || got[0].Host != "cp3" {
		t.Errorf("status reports %v", got)
	}
	if got := mountsDropIn(t, steps, "kubelet.service"); strings.Contains(got, "backups") {
		t.Errorf("the kubelet depends on the mount of backups:\n%s", got)
	}
}

func TestUnitsDependOnTheirMounts(t *testing.T) {
	w := clusterWithMount(t, "cp3", facts.DeclaredMount{Point: "/var/lib", Unit: "var-lib.mount", Mounted: true})
	steps, _ := all.Standard(clustertest.Everything())(w)
	for unit, dirs := range map[string][]string{
		"kubelet.service":           {"/var/lib/etcd", "/var/lib/kubelet"},
		"containerd.service":        {"/var/lib/containerd"},
		"kubewright-backup.service": {"/var/lib/kubewright/backups"},
	} {
		want := "[Unit]\nAfter=var-lib.mount\nBindsTo=var-lib.mount\n"
		for _, dir := range dirs {
			want += `RequiresMountsFor="` + dir + "\"\n"
		}
		if got := mountsDropIn(t, steps, unit); !strings.HasSuffix(got, want) {
			t.Errorf("%s has\n%s\nwant\n%s", unit, got, want)
		}
	}

	w = clusterWithMount(t, "cp3", facts.DeclaredMount{Point: "/var/lib/etcd", Unit: "a.automount", Mounted: true})
	steps, _ = all.Standard(clustertest.Everything())(w)
	if got := mountsDropIn(t, steps, "kubelet.service"); strings.Contains(got, "/var/lib/etcd") ||
		!strings.Contains(got, "BindsTo=a.automount") {
		t.Errorf("the kubelet should depend on the automount alone:\n%s", got)
	}
}

// mountsDropIn returns the drop-in of a unit on cp3, and checks that writing it restarts nothing.
func mountsDropIn(t *testing.T, steps []plan.Step, unit string) string {
	t.Helper()
	for _, s := range steps {
		for _, r := range s.Resources {
			f, isFile := r.(files.File)
			if !isFile || s.Host != "cp3" || f.Path != facts.UnitDir+"/"+unit+".d/"+systemd.MountsDropIn {
				continue
			}
			if s.Group != "" || systemd.ReadsAtStart(unit, f.Path) {
				t.Errorf("%s restarts %s", f.Path, unit)
			}
			return string(f.Content)
		}
	}
	t.Fatalf("%s has no drop-in", unit)
	return ""
}
