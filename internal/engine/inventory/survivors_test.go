package inventory

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

// hostsIn returns the facts for words such as "w1:x,joined". Each names a reachable host, its cluster ID and its state.
// The cluster's name is prod, unless the state includes "foreign".
func hostsIn(description string) map[string]facts.Host {
	hosts := map[string]facts.Host{}
	for word := range strings.FieldsSeq(description) {
		name, rest, _ := strings.Cut(word, ":")
		state := strings.Split(rest, ",")
		f := member(name, state[0])
		if state[0] != "" && !slices.Contains(state, "foreign") {
			f.Identity.ClusterName = "prod"
		}
		f.Kubernetes.Joined = slices.Contains(state, "joined")
		f.Kubernetes.Formed = slices.Contains(state, "formed")
		f.Kubernetes.CAs = map[string]facts.CA{pki.Kubernetes: {Key: slices.Contains(state, "keys")}}
		hosts[name] = f
	}
	return hosts
}

// modelWithEtcdHost returns clustertest.Model with the further host e1, which runs only etcd.
func modelWithEtcdHost(t *testing.T) *cluster.Cluster {
	c := clustertest.Model(t)
	c.Hosts = append(c.Hosts, v1alpha1.Host{Name: "e1", Roles: []v1alpha1.Role{v1alpha1.Etcd}})
	return c
}

func TestIdentifyReportsSurvivors(t *testing.T) {
	const lost, unknown = condition.ControlPlaneLost, condition.StateUnknown
	for _, test := range []struct {
		name, hosts, id string
		reason          condition.Reason
		text            string
		foreign         []string
	}{
		{name: "fresh control planes", hosts: "c1 c2 c3 e1 w1:x,joined w2", reason: lost,
			text: `w1 still belongs to cluster prod, but c1, c2, c3 have no data of the cluster. Run "kubewright ` +
				`restore newest"`},
		{name: "a worker whose certificate has expired", hosts: "c1 c2 c3 e1 w1:x", reason: lost},
		{name: "etcd survives", hosts: "c1 c2 c3 e1:x,formed w1", id: "x", reason: lost, text: "e1 still belongs"},
		{name: "all are off", hosts: "w1:x,joined", reason: unknown, text: "c1, c2, c3, e1 are unreachable;"},
		{name: "one is fresh, two are off", hosts: "c1 e1 w1:x,joined", reason: unknown,
			text: "c2, c3 are unreachable, and c1 has no data"},
		{name: "one is fresh, two are off, and etcd survives", hosts: "c1 e1:x,formed", id: "x", reason: unknown},
		{name: "a worker of another cluster", hosts: "c1 c2 c3 e1 w1:x,joined w2:y,joined,foreign", reason: lost,
			text: "w1 still belongs", foreign: []string{"w2"}},
		{name: "an interrupted run wrote the old ID", hosts: "c1:x c2:x c3 e1 w1:x,joined", id: "x", reason: lost},
		{name: "an interrupted run began a new cluster", hosts: "c1:y,keys c2 c3 e1 w1:x,joined", reason: lost,
			text: "First reinstall c1,"},
		{name: "a worker takes the place of a control plane", hosts: "c1:x,joined c2 c3 e1 w1:x,joined", id: "x",
			reason: lost},
		{name: "the control plane has lost only its ID", hosts: "c1:,keys,formed c2 c3 e1 w1:x,joined",
			reason: unknown, text: "from w1 to c1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			id, problems := Identify(modelWithEtcdHost(t), hostsIn(test.hosts), "new")
			if id != test.id || len(problems) == 0 {
				t.Fatalf("Identify() = %q, %v; want %q and a problem", id, problems, test.id)
			}
			if p := problems[0]; p.Reason != test.reason || !p.Blocks() || p.Host != "" || p.Loss != "" ||
				!strings.Contains(p.String(), test.text) {
				t.Errorf("Identify() reports %+v; want %s with %q, blocking all hosts", p, test.reason, test.text)
			}

			var foreign []string
			for _, p := range problems {
				if p.Host != "" {
					foreign = append(foreign, p.Host)
				}
				advisesRestore := strings.Contains(p.String(), "kubewright restore")
				if strings.Contains(p.String(), "reset") || advisesRestore != (p.Reason == lost) {
					t.Errorf("Identify() gives the wrong advice: %s", p)
				}
			}
			if !slices.Equal(foreign, test.foreign) {
				t.Errorf("Identify() reports the hosts %q as foreign; want %q", foreign, test.foreign)
			}
		})
	}
}

func TestNoSurvivors(t *testing.T) {
	for name, hosts := range map[string]string{
		"a new cluster":                      "c1 c2 c3 e1 w1 w2",
		"a creation that was interrupted":    "c1 c2 c3 e1:x w1:x",
		"a creation that has reached etcd":   "c1:x,keys c2 c3 e1:x,formed w1:x",
		"one control plane is left":          "c1 c2:x,keys,formed e1 w1:x,joined",
		"the keys were deleted":              "c1:x,formed c2 c3 e1 w1:x,joined",
		"only etcd is reachable":             "e1:x,formed w1:x,joined",
		"a worker of an earlier cluster":     "c1:y,keys,formed c2 c3 e1 w1:x,joined",
		"only a worker of another cluster":   "c1 c2 c3 e1 w1:x,joined,foreign",
		"a control plane of another cluster": "c1:y,keys,formed,foreign c2 c3 e1 w1:x,joined",
	} {
		if s := FindSurvivors(modelWithEtcdHost(t), hostsIn(hosts)); s.Found() {
			t.Errorf("%s: FindSurvivors(%s) = %q; want none", name, hosts, s.Hosts)
		}
	}
}

func TestRestoreIdentifiesSurvivors(t *testing.T) {
	id, problems := Identify(modelWithEtcdHost(t), hostsIn("c1 c2 c3 e1 w1:x,joined"), "x")
	if id != "x" || len(problems) > 0 {
		t.Errorf("Identify() with the ID of the survivors = %q, %v; want x and no problem", id, problems)
	}
}

func TestOnlyOwnControlPlanesJustifyAReset(t *testing.T) {
	for hosts, want := range map[string]bool{
		"c1:x,keys,formed c2 c3 w1:y,joined,foreign": true,
		"c1 c2 c3 w1:y,joined,foreign":               false,
		"c1:y,keys,formed,foreign c2 c3 w1:x,joined": false,
	} {
		_, problems := Identify(clustertest.Model(t), hostsIn(hosts), "new")
		if len(problems) != 1 || strings.Contains(problems[0].Remedy, "reset") != want {
			t.Errorf("Identify(%s) reports %v; want one problem, with advice to reset: %v", hosts, problems, want)
		}
	}
}

func TestLostControlPlaneNamesTheBackup(t *testing.T) {
	c := clustertest.Model(t)
	survivors := FindSurvivors(c, hostsIn("c1 c2 c3 w1:x,joined"))
	for search, want := range map[BackupSearch]string{
		{Done: true, Name: "b1", Where: "w1"}:                 `newest". The newest backup found is b1 (in w1).`,
		{Done: true, Name: "b1", Where: "w1", Shadowed: true}: `Run "kubewright restore b1"`,
		{Done: true}:                   `No backup was found for "kubewright restore newest", but "kubewright restore FILE"`,
		{Done: true, Incomplete: true}: `see "kubewright backup list". "kubewright restore FILE"`,
	} {
		if got := survivors.Finding(search).Remedy; !strings.Contains(got, want) {
			t.Errorf("Finding(%+v) has the remedy %q; want it to contain %q", search, got, want)
		}
	}

	c.Etcd.External.Endpoints = []string{"https://192.0.2.1:2379"}
	survivors = FindSurvivors(c, hostsIn("c1 c2 c3 w1:x,joined"))
	if f := survivors.Finding(BackupSearch{}); survivors.NeedRestore() || strings.Contains(f.Remedy, "restore newest") {
		t.Errorf("with an external etcd, the finding is %q; want no advice to restore a backup", f)
	}
}
