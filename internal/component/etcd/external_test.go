package etcd

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const (
	urlA, urlB, urlC = "https://a:2379", "https://b:2379", "https://c:2379"
	secretKey        = "the key itself"
)

// externalEtcdCluster returns a cluster with two control plane nodes, a worker and an external etcd.
func externalEtcdCluster() *cluster.Cluster {
	return &cluster.Cluster{
		Cluster: &v1alpha1.Cluster{
			Etcd: v1alpha1.EtcdOptions{External: v1alpha1.ExternalEtcd{Endpoints: []string{urlA, urlB},
				Prefix: "/registry"}},
			Hosts: []v1alpha1.Host{
				{Name: "cp1", Roles: []v1alpha1.Role{v1alpha1.ControlPlane}},
				{Name: "cp2", Roles: []v1alpha1.Role{v1alpha1.ControlPlane}},
				{Name: "w1", Roles: []v1alpha1.Role{v1alpha1.Worker}},
			},
		},
		EtcdAccess: cluster.EtcdAccess{CA: []byte("authority"), Certificate: []byte("certificate"),
			Key: []byte(secretKey)},
	}
}

func TestExternalSteps(t *testing.T) {
	c := externalEtcdCluster()
	for name, x := range map[string]External{
		"new": {Cluster: c, Hosts: map[string]facts.Host{"cp1": {}, "cp2": {}, "w1": {}},
			Found: map[string]ExternalFound{"cp1": {File: []etcd.Server{{URL: urlA, Cluster: "1"}, {URL: urlB}}}}},
		"lives": {Cluster: c, Hosts: map[string]facts.Host{"cp1": {Kubernetes: facts.Kubernetes{Formed: true,
			External: "1"}}, "cp2": {}, "w1": {}},
			Found: map[string]ExternalFound{"cp1": {File: []etcd.Server{{URL: urlA}, {URL: urlB}}}}},
	} {
		var got []string
		hasKey := false
		steps, _ := x.Steps(component.Context{})
		for _, s := range steps {
			for _, r := range s.Resources {
				got = append(got, fmt.Sprintf("%s %s: %s", s.Host, s.Name, r.ID()))
				f, isFile := r.(files.File)
				isKey := isFile && string(f.Content) == secretKey
				hasKey = hasKey || isKey
				if isKey && (f.Mode != 0o600 || !f.Secret) {
					t.Errorf("%s: the key has mode %o, secret: %v", name, f.Mode, f.Secret)
				}
				if isFile && f.Path == facts.ExternalFile && !strings.HasSuffix(string(f.Content), "\ncluster: 1\n") {
					t.Errorf("%s: unexpected cluster ID record %q", name, f.Content)
				}
			}

			if want := name == "lives" && s.Name == Step; (s.Group != "") != want {
				t.Errorf("%s: %s is in the group %q", name, s.StepID, s.Group)
			}
		}

		if !hasKey {
			t.Errorf("%s: no step writes the client key", name)
		}

		var want []string
		for _, host := range []string{"cp1", "cp2"} {
			for _, r := range []string{"directory " + etcdmember.ExternalDir, "file " + etcdmember.ExternalDir +
				"/ca.crt", "file " + etcdmember.ExternalDir + "/client.crt", "file " + etcdmember.ExternalDir +
				"/client.key"} {
				want = append(want, host+" etcd: "+r)
			}
			want = append(want, host+" etcd formed: file "+facts.ExternalFile)
		}

		if !slices.Equal(got, want) {
			t.Errorf("%s: the steps are\n%s\nwant\n%s", name, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}

	if r := ExternalReport(c); r.Access != nil {
		t.Error("the status report for an existing cluster sends the client key")
	}
}

func TestExternalGuard(t *testing.T) {
	own := &cluster.Cluster{Cluster: &v1alpha1.Cluster{}}
	for name, c := range map[string]struct {
		cluster *cluster.Cluster
		has     facts.Kubernetes
		want    string
	}{
		"new":                        {externalEtcdCluster(), facts.Kubernetes{}, ""},
		"lives":                      {externalEtcdCluster(), facts.Kubernetes{Formed: true, External: "1"}, ""},
		"managed etcd, bootstrapped": {externalEtcdCluster(), facts.Kubernetes{Formed: true}, "cannot be added"},
		"managed etcd, partly bootstrapped": {externalEtcdCluster(), facts.Kubernetes{Etcd: facts.Etcd{Data: true},
			Manifests: map[string]string{"etcd.yaml": "image"}}, "cannot be added"},
		"external member on the same host": {externalEtcdCluster(), facts.Kubernetes{Etcd: facts.Etcd{Data: true}}, ""},
		"own":                              {own, facts.Kubernetes{Formed: true}, ""},
		"etcd.external removed":            {own, facts.Kubernetes{Formed: true, External: "1"}, "cannot be removed"},
	} {
		got := ExternalGuard(c.cluster, map[string]facts.Host{"cp1": {Kubernetes: c.has}})
		switch {
		case c.want == "" && len(got) > 0, c.want != "" && (len(got) != 1 || !got[0].Blocks() ||
			!strings.Contains(got[0].Message, c.want)):
			t.Errorf("%s: got %v; want %q", name, got, c.want)
		}
	}
}

func TestExternalProblems(t *testing.T) {
	healthy := func(url, of string, holds int64) etcd.Server {
		return etcd.Server{URL: url, Cluster: of, ID: url, Version: "3.6.1", Holds: holds}
	}
	down := func(url string) etcd.Server { return etcd.Server{URL: url, Unhealthy: "connection refused"} }
	file := func(servers ...etcd.Server) map[string]ExternalFound {
		return map[string]ExternalFound{"cp1": {File: servers}}
	}
	both := func(machine []etcd.Server, servers ...etcd.Server) map[string]ExternalFound {
		return map[string]ExternalFound{"cp1": {File: servers, Machine: machine}}
	}
	asks := func(urls string) facts.Kubernetes {
		return facts.Kubernetes{Settings: map[string]string{facts.EtcdServers: urls, facts.EtcdPrefix: "/registry"}}
	}
	runningHosts := func(urls string) facts.Kubernetes {
		k := asks(urls)
		k.Formed = true
		k.External = "1"
		return k
	}
	none := facts.Kubernetes{}
	began := asks(urlA + "," + urlB)
	lives := runningHosts(urlA + "," + urlB)
	livesOnC := runningHosts(urlC)
	livesOnA := runningHosts(urlA)
	all := func(of string, holds int64) []etcd.Server {
		return []etcd.Server{healthy(urlA, of, holds), healthy(urlB, of, holds)}
	}
	for name, c := range map[string]struct {
		has   facts.Kubernetes
		found map[string]ExternalFound
		want  []string // substrings; ! marks a blocking finding, ? one that --force overrides
	}{
		"new, empty": {none, file(all("1", 0)...), nil},
		"new, data of another cluster": {none, file(all("1", 7)...),
			[]string{"!the 7 objects under /registry belong to another cluster"}},
		"interrupted bootstrap on this etcd": {began, file(all("1", 7)...), nil},
		"interrupted bootstrap on another etcd": {asks(urlC), file(append(all("1", 7), down(urlC))...),
			[]string{"!the 7 objects under /registry belong to another cluster"}},
		"new, one endpoint down": {none, file(healthy(urlA, "1", 0), down(urlB)),
			[]string{"!a new endpoint must respond before API servers can use it; from cp1: " + urlB}},
		"new, all endpoints down": {none, file(down(urlA), down(urlB)), []string{"!no member is reachable from cp1"}},
		"new, one host cannot connect": {none, map[string]ExternalFound{"cp1": {File: all("1", 0)},
			"cp2": {File: []etcd.Server{down(urlA), down(urlB)}}}, []string{"!no member is reachable from cp2"}},
		"new, two clusters": {none, file(healthy(urlA, "1", 0), healthy(urlB, "2", 0)),
			[]string{"!different etcd clusters: " + urlA + " and " + urlB}},
		"new, old version": {none, file(healthy(urlB, "1", 0), etcd.Server{URL: urlA, Cluster: "1", ID: "1",
			Version: "3.4.23"}), []string{"!runs version 3.4.23"}},
		"new, full": {none, file(healthy(urlB, "1", 0), etcd.Server{URL: urlA, Cluster: "1", ID: "1",
			Version: "3.6.0", Alarms: []string{"NOSPACE"}}), []string{"!the NOSPACE alarm"}},
		"lives": {lives, file(all("1", 7)...), nil},
		"running, one endpoint down": {lives, file(healthy(urlA, "1", 7), down(urlB)),
			[]string{"some members are unreachable from cp1: " + urlB}},
		"running, all endpoints down": {lives, file(down(urlA), down(urlB)),
			[]string{"no member is reachable from cp1"}},
		"running, empty": {lives, file(all("1", 0)...),
			[]string{"!there are no keys under /registry"}},
		"running, other members of the same etcd": {livesOnC, file(append(all("1", 7), healthy(urlC, "1", 7))...), nil},
		"running, other members of the same etcd, old endpoint down": {livesOnC, file(append(all("1", 7),
			down(urlC))...),
			nil},
		"running, different etcd": {livesOnC,
			file(append(all("2", 7), healthy(urlC, "1", 7))...), []string{"!different etcd clusters"}},
		"running, different etcd with a different CA": {livesOnC, file(append(all("2", 7), down(urlC))...),
			[]string{"?belongs to etcd cluster 2"}},
		"running, different etcd, old one reached with installed credentials": {livesOnC,
			both([]etcd.Server{down(urlA), down(urlB), healthy(urlC, "1", 7)}, append(all("2", 7), down(urlC))...),
			[]string{"!different etcd clusters"}},
		"running, different etcd at the same endpoints": {lives, file(all("2", 7)...),
			[]string{"?belongs to etcd cluster 2"}},
		"running, different and empty etcd": {livesOnC, file(append(all("2", 0), down(urlC))...),
			[]string{"?belongs to etcd cluster 2", "!there are no keys"}},
		"running, all new endpoints down": {livesOnC, file(down(urlA), down(urlB),
			healthy(urlC, "1", 7)), []string{"!no member is reachable from cp1"}},
		"running, added endpoint down": {livesOnA, file(healthy(urlA, "1", 7), down(urlB)),
			[]string{"!a new endpoint must respond before"}},
		"running, certificate in the cluster file is rejected": {lives, both(all("1", 7), down(urlA), down(urlB)),
			[]string{"!cp1 can connect with its installed credentials, but not with those in the cluster file"}},
		"no observations": {lives, nil, nil},
	} {
		x := External{Cluster: externalEtcdCluster(), Hosts: map[string]facts.Host{"cp1": {Kubernetes: c.has},
			"cp2": {}},
			Found: c.found}
		var got []string
		for _, p := range x.Problems() {
			text := p.Message
			switch {
			case p.Loss != "":
				text = "?" + text
			case p.Blocks():
				text = "!" + text
			}
			got = append(got, text)
			if p.Remedy == "" || (!p.Blocks() && p.Severity != plan.Risky) {
				t.Errorf("%s: got the finding %+v; want a remedy, and either Blocks or Warning", name, p)
			}
		}

		same := len(got) == len(c.want)
		for i := range min(len(got), len(c.want)) {
			part := strings.TrimLeft(c.want[i], "!?")
			same = same && strings.Contains(got[i], part) &&
				strings.HasPrefix(got[i], c.want[i][:len(c.want[i])-len(part)]) && (len(part) < len(c.want[i]) ||
				!strings.ContainsAny(got[i][:1], "!?"))
		}

		if !same {
			t.Errorf("%s: got %q; want %q", name, got, c.want)
		}
	}

	// An unreachable control plane node may have the record that the data belongs to this cluster.
	x := External{Cluster: externalEtcdCluster(), Hosts: map[string]facts.Host{"cp2": {}}, Unreachable: []string{"cp1"},
		Found: map[string]ExternalFound{"cp2": {File: all("1", 7)}}}
	if got := x.Problems(); len(got) != 1 || !got[0].Blocks() || strings.Contains(got[0].Remedy, "del") ||
		!strings.Contains(got[0].Message, "belong to this cluster: cp1 is unreachable") {
		t.Errorf("with an unreachable control plane node, got %+v", got)
	}
}

// The endpoints that API servers currently use are queried too, with the credentials from the cluster file and with
// those installed on the host.
func TestExternalQuestions(t *testing.T) {
	hosts := map[string]facts.Host{"cp1": {},
		"cp2": {Kubernetes: facts.Kubernetes{External: "1", Settings: map[string]string{facts.EtcdServers: urlB + "," +
			urlC}}}}
	file, machine := ExternalQuestions(externalEtcdCluster(), hosts, "cp2")
	if want := []string{urlA, urlB, urlC}; !slices.Equal(file.Endpoints, want) || machine == nil ||
		!slices.Equal(machine.Endpoints, want) {
		t.Errorf("got endpoints %q and host report %+v; want %q", file.Endpoints, machine, want)
	}

	if machine.Access != nil || file.Access == nil || string(file.Access.Key) != secretKey ||
		file.ID() == machine.ID() {
		t.Error("the two reports must differ in credentials and ID")
	}
	if _, machine := ExternalQuestions(externalEtcdCluster(), hosts, "cp1"); machine != nil {
		t.Error("a new control plane node has no installed credentials, but got a report that uses them")
	}
}
