package backups

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
`

func load(t *testing.T, more string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file+more))
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster.Cluster{Cluster: spec}
	for _, s := range spec.Backup.S3 {
		c.Stores = append(c.Stores, cluster.Store{S3Store: s, SecretKey: "password"})
	}
	return c
}

func testBundle(programs ...string) *bundle.Bundle {
	b := &bundle.Bundle{Kubernetes: "v1.37.1"}
	for _, name := range programs {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Programs, Name: name,
			Blobs: []bundle.Blob{{Title: name, MediaType: bundle.ProgramLayer}}})
	}
	return b
}

func TestSteps(t *testing.T) {
	for _, c := range []struct {
		name, more string
		programs   []string
	}{
		{"standard", "", []string{"etcd", "etcdutl"}},
		{"older-bundle", "", nil},
		{"disabled", "backup: {disabled: true}\n", []string{"etcd", "etcdutl"}},
		{"settings", `backup:
  schedule: "30 */6 * * 1-5"
  retention: {daily: 7, weekly: 4}
  directory: /data/backups
  recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
  s3:
  - {bucket: backups, endpoint: "https://s3.example.com", credentials: {username: key, passwordFile: secret}}
`, []string{"etcd", "etcdutl"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := load(t, c.more)
			hosts := map[string]facts.Host{"cp1": {}, "cp3": {}, "w1": {}}
			steps, problems := Steps(component.Context{Cluster: model, Hosts: hosts,
				Bundle: bundle.NewSet(testBundle(c.programs...)),
				Shared: map[string]string{credential.BackupKey: "x"}})
			if err := plan.Check(steps, nil); err != nil {
				t.Error(err)
			}
			plantest.Golden(t, c.name, steps, problems)
		})
	}

	for what, in := range map[string]component.Context{
		"the backup key is unknown": {Cluster: load(t, "")},
		"etcd is external": {Shared: map[string]string{credential.BackupKey: "x"},
			Cluster: load(t,
				"etcd: {external: {endpoints: [\"https://10.0.0.1:2379\"], ca: a, certificate: b, key: c}}\n")},
	} {
		in.Bundle = bundle.NewSet(testBundle())
		in.Hosts = map[string]facts.Host{"cp1": {}}
		if steps, problems := Steps(in); len(steps)+len(problems) > 0 {
			t.Errorf("%s: got steps %v, findings %v; want none", what, steps, problems)
		}
	}
}

func TestCalendar(t *testing.T) {
	for _, c := range []struct {
		schedule, want string
		longest        time.Duration
	}{
		{"0 * * * *", "OnCalendar=*-*-* *:00:00", time.Hour},
		{"@daily", "OnCalendar=*-*-* 00:00:00", 24 * time.Hour},
		{"*/20 * * * *", "OnCalendar=*-*-* *:00,20,40:00", 20 * time.Minute},
		{"30 */6 * * 1-5", "OnCalendar=Mon,Tue,Wed,Thu,Fri *-*-* 00,06,12,18:30:00", 54 * time.Hour},
		{"5 4 1,15 * *", "OnCalendar=*-*-01,15 04:05:00", 17 * 24 * time.Hour},
		{"5 4 1 * sun", "OnCalendar=Sun *-*-* 04:05:00\nOnCalendar=*-*-01 04:05:00", 7 * 24 * time.Hour},
		{"5 4 1-31 * sun", "OnCalendar=*-*-* 04:05:00", 24 * time.Hour},
		{"5 4 1 * 0-6", "OnCalendar=*-*-* 04:05:00", 24 * time.Hour},
		{"0 9 * jan,jul *", "OnCalendar=*-01,07-* 09:00:00", 24 * time.Hour},
	} {
		got, longest, err := calendar(c.schedule)
		if err != nil || got != c.want || longest != c.longest {
			t.Errorf("calendar(%q) = %q, %v, %v; want %q, %v", c.schedule, got, longest, err, c.want, c.longest)
		}
	}
}

// pulledBundle returns a pulled bundle in which the program "kubernetes" has the given member binaries.
func pulledBundle(version string, members ...string) *bundle.Bundle {
	programs := []string{"kubernetes", "etcd", "etcdutl"}
	for _, m := range members {
		programs = append(programs, bundle.MemberName("kubernetes", m))
	}
	b := testBundle(programs...)
	b.Kubernetes = version
	b.Parts[0].Verified = "digests"
	b.Parts[0].Blobs[0].Commands = []string{"kube-apiserver", "kubelet"}
	return b
}

func TestPulledAPIServer(t *testing.T) {
	withServer := pulledBundle("v1.36.8", "kubelet", "kube-apiserver")
	complete := bundle.NewSet(withServer)
	newer := bundle.NewSet(pulledBundle("v1.37.3", "kubelet"))
	released := bundle.NewSet(pulledBundle("v1.36.8", "kubelet"))
	for name, c := range map[string]struct {
		in                      component.Context
		installs, warns, blocks bool
	}{
		"complete":     {in: component.Context{Bundle: complete}, installs: true},
		"second stage": {in: component.Context{Bundle: newer, PreviousBundle: complete}, installs: true},
		"older pull":   {in: component.Context{Bundle: released}, warns: true},
		"older pull, second stage": {in: component.Context{Bundle: newer, PreviousBundle: released},
			warns: true, blocks: true},
	} {
		c.in.Cluster = load(t, "")
		c.in.Hosts = map[string]facts.Host{"cp1": {}, "w1": {}}
		c.in.Executor = "cp1"
		c.in.Shared = map[string]string{credential.BackupKey: "x"}
		steps, findings := Steps(c.in)
		installs := slices.ContainsFunc(steps[0].Resources, func(r resource.Resource) bool {
			p, _ := r.(files.Program)
			return p.Path == "/usr/local/bin/kubernetes.d/kube-apiserver"
		})

		i := slices.IndexFunc(findings, func(f plan.Finding) bool {
			return strings.Contains(f.Remedy, `"kubewright bundle pull --kubernetes v1.36.8"`)
		})
		if installs != c.installs || (i >= 0) != c.warns || (c.warns && findings[i].Blocks() != c.blocks) {
			t.Errorf("%s: installs kube-apiserver: %v; findings: %v", name, installs, findings)
		}
	}

	if members := component.Members(withServer, "kubernetes"); len(members) != 1 {
		t.Errorf("every node gets %v; want only the kubelet", members)
	}
}

func TestTimerIsWhereReportsExpectIt(t *testing.T) {
	in := component.Context{Cluster: load(t, ""), Bundle: bundle.NewSet(testBundle())}
	list := hostResources(in, in.Cluster.Hosts[0], "{}", "", in.Bundle)
	if !slices.ContainsFunc(list, func(r resource.Resource) bool { return r.ID().Name == backup.TimerPath }) {
		t.Errorf("the step does not write %s", backup.TimerPath)
	}
}

func TestDefaultRecipientsAreRecordedOnce(t *testing.T) {
	recorded := func(clusterKey string, keys ...string) facts.Host {
		return facts.Host{Kubernetes: facts.Kubernetes{
			BackupRecipients: facts.BackupRecipients{ClusterKey: clusterKey, Keys: keys}}}
	}
	for name, c := range map[string]struct {
		hosts map[string]facts.Host
		want  []string // none if the hosts must request new keys
	}{
		"a new cluster":       {map[string]facts.Host{"cp1": {}}, nil},
		"a new control plane": {map[string]facts.Host{"cp1": {}, "cp2": recorded("now", "a", "b")}, []string{"a", "b"}},
		"records that differ": {map[string]facts.Host{"cp1": recorded("now", "c"), "cp2": recorded("now", "a")},
			[]string{"a", "c"}},
		"a replaced backup key": {map[string]facts.Host{"cp1": recorded("stolen", "a")}, nil},
		"a host that missed the replacement": {
			map[string]facts.Host{"cp1": recorded("stolen", "a"), "cp2": recorded("now", "b")}, []string{"b"}},
	} {
		shared := map[string]string{credential.BackupKey: "now"}
		got := defaultRecipients(component.Context{Hosts: c.hosts, Shared: shared})
		if !slices.Equal(got.Keys, c.want) {
			t.Errorf("%s: defaultRecipients() = %q, want %q", name, got.Keys, c.want)
		}
	}
}

func TestDisablingBackupsKeepsTheCopies(t *testing.T) {
	holder := facts.Host{Kubernetes: facts.Kubernetes{BackupCopies: &facts.BackupCopies{}}}
	for section, kept := range map[string]bool{"disabled: true": true, "copies: false": false} {
		steps, _ := Steps(component.Context{Cluster: load(t, "backup: {"+section+"}\n"),
			Hosts:  map[string]facts.Host{"w1": holder},
			Bundle: bundle.NewSet(testBundle()), Shared: map[string]string{credential.BackupKey: "x"}})
		if got := plan.Find(steps, "w1", CopiesStep) != nil; got != kept {
			t.Errorf("%s: the worker keeps its directory: %t, want %t", section, got, kept)
		}
	}
}
