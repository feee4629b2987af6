package etcd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/manual"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const allMembers = "cp1=https://10.0.0.11:2380,cp2=https://10.0.0.12:2380,cp3=https://10.0.0.13:2380"

// host returns the facts of a host with the named items, such as authority, data, formed and manifest.
func host(has ...string) facts.Host {
	var k facts.Kubernetes
	for _, what := range has {
		switch what {
		case "authority":
			k.CAs = map[string]facts.CA{"etcd/ca": {Certificate: "PEM"}}
		case "manifest":
			k.Manifests = map[string]string{"kube-apiserver.yaml": "image", "etcd.yaml": "image"}
			k.Etcd.InitialCluster = allMembers
		case "data":
			k.Etcd.Data = true
			k.Etcd.Log = true
		case "data with cp4":
			k.Etcd = facts.Etcd{Data: true, Log: true, InitialCluster: allMembers + ",cp4=https://10.0.0.14:2380"}
		case "data of cp1 alone":
			k.Etcd = facts.Etcd{Data: true, Log: true, InitialCluster: "cp1=https://10.0.0.11:2380"}
		case "formed":
			k.Formed = true
		default:
			panic(what)
		}
	}
	return facts.Host{Kubernetes: k}
}

func TestGuard(t *testing.T) {
	bare := host()
	began := host("authority", "manifest", "data")
	lives := host("authority", "manifest", "data", "formed")
	elsewhere := host("authority", "manifest", "data", "formed")
	elsewhere.Kubernetes.Etcd.DataDir = "/data/etcd"
	for _, c := range []struct {
		name          string
		cp1, cp2, cp3 *facts.Host // nil if unreachable
		worker        facts.Host
		want          []string // prefixes of "host: message" of the blocking findings
	}{
		{name: "new", cp1: &bare, cp2: &bare, cp3: &bare},
		{name: "new, one host unreachable", cp1: &bare, cp3: &bare,
			want: []string{": cannot bootstrap etcd: cp2 is unreachable"}},
		{name: "new, two hosts unreachable", cp3: &bare,
			want: []string{": cannot bootstrap etcd: cp1 and cp2 are unreachable"}},
		{name: "foreign manifests", cp1: &bare, cp2: new(host("manifest")), cp3: &bare,
			want: []string{": cp2 has static Pod manifests (etcd.yaml, kube-apiserver.yaml)"}},
		{name: "foreign data", cp1: &bare, cp2: new(host("data", "manifest")), cp3: new(host("data")),
			want: []string{": cp2 and cp3 have etcd data"}},
		{name: "foreign data, one host unreachable", cp1: &bare, cp2: new(host("data")),
			want: []string{": cannot bootstrap etcd: cp3 is unreachable"}},

		{name: "interrupted: CAs exist", cp1: new(host("authority")), cp2: &bare, cp3: &bare},
		{name: "interrupted: manifests exist", cp1: new(host("authority", "manifest")), cp2: new(host("authority")),
			cp3: &bare},
		{name: "interrupted, one host unreachable", cp1: new(host("authority")), cp2: &bare,
			want: []string{": cannot bootstrap etcd: cp3 is unreachable"}},
		{name: "interrupted: a member runs", cp1: &began, cp2: new(host("authority", "manifest")),
			cp3: new(host("authority"))},
		{name: "interrupted: a member runs, one host unreachable", cp1: &began, cp2: new(host("authority")),
			want: []string{": cannot bootstrap etcd: cp3 is unreachable"}},
		{name: "interrupted with other hosts", cp1: new(host("authority", "data of cp1 alone")),
			cp2: new(host("authority")),
			cp3: new(host("authority")),
			want: []string{
				": an unfinished bootstrap started etcd on cp1, but the cluster file now puts etcd on cp1, " +
					"cp2 and cp3"}},
		{name: "interrupted with a host that is not in the file", cp1: new(host("authority", "data with cp4")),
			cp2: new(host("authority")), cp3: new(host("authority")),
			want: []string{": an unfinished bootstrap started etcd on cp1, cp2, cp3 and cp4, but"}},
		{name: "interrupted, manifest missing", cp1: new(host("authority", "data")), cp2: new(host("authority")),
			cp3: new(host("authority"))},

		{name: "running", cp1: &lives, cp2: &lives, cp3: &lives},
		{name: "running, different data directory", cp1: &elsewhere, cp2: &lives, cp3: &lives,
			want: []string{"cp1: the etcd member has its data in /data/etcd, but the cluster file sets /var/lib/etcd"}},
		{name: "running, one host unreachable", cp1: &lives, cp2: &lives},
		{name: "running, most hosts unreachable", cp1: &lives},
		{name: "running, data lost", cp1: &lives, cp2: new(host("authority", "manifest", "formed")), cp3: &lives,
			want: []string{"cp2: the etcd member has lost its data"}},
		{name: "running, a host was reinstalled", cp1: &lives, cp2: &bare, cp3: &lives,
			want: []string{"cp2: the etcd member has lost its data"}},
		{name: "running, all data lost", cp1: new(host("formed")), cp2: new(host("formed")), cp3: new(host("formed")),
			want: []string{"cp1: the etcd member has lost", "cp2: the etcd member has lost",
				"cp3: the etcd member has lost"}},
		{name: "running, most data lost", cp1: &lives, cp2: new(host("formed")), cp3: new(host("formed")),
			want: []string{"cp2: the etcd member has lost", "cp3: the etcd member has lost"}},
		{name: "running, hosts added", cp1: new(host("authority", "formed", "data of cp1 alone")), cp2: &bare,
			cp3: &bare,
			want: []string{"cp2: cannot add an etcd member: no reachable member has quorum",
				"cp3: cannot add"}},
		{name: "only a host without a member has the bootstrap marker", cp1: &bare, cp2: &bare, cp3: &bare,
			worker: host("formed"),
			want:   []string{"cp1: cannot add", "cp2: cannot add", "cp3: cannot add"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			hosts := map[string]facts.Host{"w1": c.worker}
			for name, h := range map[string]*facts.Host{"cp1": c.cp1, "cp2": c.cp2, "cp3": c.cp3} {
				if h != nil {
					hosts[name] = *h
				}
			}

			cl := load(t, three, "")
			problems := Guard(cl, cl.MainEtcd(), hosts)
			if len(problems) != len(c.want) {
				t.Fatalf("got findings\n%s\nwant %q", text(problems), c.want)
			}

			for i, p := range problems {
				if !p.Blocks() || p.Remedy == "" || p.Loss != "" ||
					!strings.HasPrefix(p.Host+": "+p.Message, c.want[i]) {
					t.Errorf("got finding\n%s\nwant %s", text(problems[i:i+1]), c.want[i])
				}
			}
		})
	}
}

// The cluster file cannot change the ports of running members. A port that was changed by hand on one member is
// repaired.
func TestGuardOfPorts(t *testing.T) {
	at := func(client, peer string) facts.Host {
		h := host("authority", "manifest", "data", "formed")
		h.Kubernetes.Etcd.ClientURL = "https://10.0.0.11:" + client
		h.Kubernetes.Etcd.PeerURL = "https://10.0.0.11:" + peer
		return h
	}

	for _, c := range []struct {
		name string
		cp1  facts.Host
		file string
		want []string
	}{
		{"unchanged", at("2379", "2380"), "", nil},
		{"the file was changed", at("2379", "2380"), "etcd: {clientPort: 4001, peerPort: 7001}\n", []string{
			"etcd.clientPort cannot be changed on an existing cluster: the current value is 2379 (on cp1), but the " +
				"cluster file sets 4001",
			"etcd.peerPort cannot be changed on an existing cluster: the current value is 2380 (on cp1), but the " +
				"cluster file sets 7001"}},
		{"one was changed by hand", at("4001", "2380"), "", nil},
		{"a new cluster", host(), "etcd: {clientPort: 4001}\n", nil},
	} {
		cl := load(t, three, c.file)
		hosts := map[string]facts.Host{"cp1": c.cp1, "cp2": at("2379", "2380"), "cp3": at("2379", "2380")}
		if c.name == "a new cluster" {
			hosts = map[string]facts.Host{"cp1": host(), "cp2": host(), "cp3": host()}
		}

		var got []string
		for _, p := range Guard(cl, cl.MainEtcd(), hosts) {
			if strings.Contains(p.Message, "cannot be changed") {
				got = append(got, p.Message)
			}
		}

		if len(got) != len(c.want) {
			t.Fatalf("%s: %q; want %q", c.name, got, c.want)
		}

		for i := range got {
			if !strings.HasPrefix(got[i], c.want[i]) {
				t.Errorf("%s: %s; want %s", c.name, got[i], c.want[i])
			}
		}
	}
}

// Ports and data directories are also checked for members that the same edit moves to other hosts. Otherwise new
// members would use the wrong ports, and the cleanup would use the wrong directory.
func TestGuardOfMembersThatMove(t *testing.T) {
	const moved = `
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: e1, address: 10.0.0.31, roles: [etcd]}
- {name: e2, address: 10.0.0.32, roles: [etcd]}
- {name: e3, address: 10.0.0.33, roles: [etcd]}
`
	is := host("authority", "manifest", "data", "formed")
	is.Kubernetes.Etcd = facts.Etcd{Data: true, Log: true, DataDir: "/var/lib/etcd",
		ClientURL: "https://10.0.0.11:2379", PeerURL: "https://10.0.0.11:2380", ID: "1", Quorum: true,
		Members: []facts.EtcdMember{{ID: "1", Name: "cp1", PeerURLs: []string{"https://10.0.0.11:2380"}}}}

	left := is // removed from the cluster file
	left.Kubernetes.Etcd.ID = ""
	left.Kubernetes.Etcd.Members = nil
	for _, c := range []struct {
		file string
		want []string // prefixes of "host: message" of the blocking findings
	}{
		{"", nil},
		{"etcd: {clientPort: 4001}\n",
			[]string{
				": etcd.clientPort cannot be changed on an existing cluster: the current value is 2379 (on cp1), " +
					"but the cluster file sets 4001"}},
		{"etcd: {peerPort: 7001}\n",
			[]string{
				": etcd.peerPort cannot be changed on an existing cluster: the current value is 2380 (on cp1), but " +
					"the cluster file sets 7001"}},
		{"etcd: {dataDir: /data/etcd}\n",
			[]string{"cp1: the etcd member has its data in /var/lib/etcd, but the cluster file sets /data/etcd",
				"cp2: the etcd member has its data in /var/lib/etcd"}},
	} {
		cl := load(t, moved, c.file)
		problems := Guard(cl, cl.MainEtcd(), map[string]facts.Host{"cp1": is, "cp2": left, "e1": {}, "e2": {},
			"e3": {}})
		if len(problems) != len(c.want) {
			t.Errorf("%q: got findings\n%s\nwant %q", c.file, text(problems), c.want)
			continue
		}
		for i, p := range problems {
			if !p.Blocks() || !strings.HasPrefix(p.Host+": "+p.Message, c.want[i]) {
				t.Errorf("%q: got finding\n%s\nwant %s", c.file, text(problems[i:i+1]), c.want[i])
			}
		}
	}
}

// Without a quorum, the remedy names a host from which etcd can be recovered, if there is one.
func TestGuardNamesRecovery(t *testing.T) {
	lives := host("authority", "data", "formed")
	learner := host("authority", "data", "formed")
	learner.Kubernetes.Etcd.Learner = true
	for _, c := range []struct {
		name          string
		cp1, cp2, cp3 facts.Host
		want          string // suffix of each remedy
	}{
		{"one has its data", host("formed"), lives, host(),
			`If they are permanently lost, "kubewright etcd recover --from cp2" rebuilds etcd from the data on cp2`},
		{"one is a learner", learner, host("formed"), lives,
			`If they are permanently lost, "kubewright etcd recover --from cp3" rebuilds etcd from the data on cp3`},
		{"none has data", host("formed"), host("formed"), host(), "rejoins"},
	} {
		cl := load(t, three, "")
		problems := Guard(cl, cl.MainEtcd(), map[string]facts.Host{"cp1": c.cp1, "cp2": c.cp2, "cp3": c.cp3})
		if len(problems) == 0 {
			t.Errorf("%s: no findings", c.name)
		}
		for _, p := range problems {
			remedy, hasGuide := strings.CutSuffix(p.Remedy, ". "+manual.SeeDisasters)
			if !hasGuide {
				t.Errorf("%s: the remedy %q does not refer to the manual", c.name, p.Remedy)
			}
			if !strings.HasSuffix(remedy, c.want) &&
				!(c.want == "rejoins" && remedy == "Restore the quorum of the other members first") {
				t.Errorf("%s: Guard() has the remedy %q for %q; want it to end with %q",
					c.name, p.Remedy, p.Message, c.want)
			}
		}
	}
}

func text(problems []plan.Finding) string {
	var b strings.Builder
	for _, p := range problems {
		fmt.Fprintf(&b, "blocks: %t, host %q: %s\n", p.Blocks(), p.Host, p)
	}
	return b.String()
}
