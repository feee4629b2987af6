package runtime

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
endpoint: {kind: keepalived, address: 10.0.0.10}
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
- {name: lb1, address: 10.0.0.5, roles: [loadbalancer]}
`

func load(t *testing.T, more string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file+more))
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("REGISTRY_PASSWORD", "pass word")
	c, err := cluster.Load(t.Context(), spec, "testdata")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func hash(n string) v1.Hash {
	return v1.Hash{Algorithm: "sha256", Hex: strings.Repeat(n, 64)}
}

func testBundle() *bundle.Bundle {
	b := &bundle.Bundle{Kubernetes: "v1.37.1", Platform: "linux/amd64"}
	for _, names := range [][]string{{"containerd", "ctr", "containerd-shim-runc-v2"}, {"runc"}, {"crictl"},
		{"kubernetes"}} {
		p := bundle.Part{Kind: bundle.Programs, Name: names[0]}
		for _, n := range names {
			p.Blobs = append(p.Blobs, bundle.Blob{Digest: hash("a"), Size: 1000, MediaType: bundle.ProgramLayer,
				Title: n})
		}
		b.Parts = append(b.Parts, p)
	}

	b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Programs, Name: "cni",
		Blobs: []bundle.Blob{{Digest: hash("b"), Size: 2000, MediaType: bundle.ProgramLayer, Title: "cni",
			Commands: []string{"bridge", "host-local"}}}})
	for _, n := range []string{"coredns/coredns:v1.14.6", "etcd:3.7.3-0", "kube-apiserver:v1.37.1",
		"kube-controller-manager:v1.37.1", "kube-proxy:v1.37.1",
		"kube-scheduler:v1.37.1", "metrics-server/metrics-server:v0.9.0", "pause:3.10.2", "flannel:v0.28.4",
		"kubewright-approver:v0.1.0"} {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: "registry.k8s.io/" + n,
			Digest: hash("c").String()})
	}

	b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: "registry.k8s.io/e2e-test-images/agnhost:2.66.1",
		Digest: hash("d").String(), Test: true})
	return b
}

var (
	server      = facts.Host{RaisePriority: true, LoadModules: true, Packages: "apt"}
	inContainer = facts.Host{Packages: "apt"}
	rocky       = facts.Host{RaisePriority: true, LoadModules: true, Packages: "dnf", SELinux: "enforcing",
		Firewall: "firewalld"}
)

const customized = `
hostPreparation: {openFiles: 65536}
runtime: {root: "/data/a \"b\"", maxConcurrentDownloads: 10}
registries:
- host: docker.io
  mirrors: [https://mirror.example:5000/hub, "http://10.0.0.9:5000", https://harbor.example/v2/proxy, https://mirror.example:5000/hub]
- host: harbor.example
  ca: ca.pem
  credentials: {username: puller, passwordEnv: REGISTRY_PASSWORD}
- host: mirror.example:5000
  insecure: true
- host: 10.0.0.9:5000
  credentials: {username: other, passwordEnv: REGISTRY_PASSWORD}
`

func TestSteps(t *testing.T) {
	for _, c := range []struct {
		name  string
		more  string
		hosts map[string]facts.Host
	}{
		{"debian", "", map[string]facts.Host{"cp1": server, "w1": server, "lb1": server}},
		{"container", customized, map[string]facts.Host{"w1": inContainer}},
		{"rocky", "", map[string]facts.Host{"cp1": rocky}},
	} {
		t.Run(c.name, func(t *testing.T) {
			in := component.Context{Cluster: load(t, c.more), Hosts: c.hosts, Bundle: bundle.NewSet(testBundle()),
				All: component.List{Component(), {Images: component.OnNodes("coredns", "agnhost"),
					Links: []string{"cni0"}, Tables: []string{"ip kube-proxy"}, Chains: []string{"KUBE-"}}}}
			steps, problems := Steps(in)
			if err := plan.Check(steps, []plan.Group{{Name: cluster.ControlPlanes, AtOnce: 1},
				{Name: cluster.Workers, AtOnce: 1}}); err != nil {
				t.Error(err)
			}
			plantest.Golden(t, c.name, steps, problems)
		})
	}
}

func TestOneMoreWorkerTouchesNoOther(t *testing.T) {
	hosts := map[string]facts.Host{"cp1": server, "w1": server, "w2": server}
	text := func(more string) string {
		steps, _ := Steps(component.Context{Cluster: load(t, more), Hosts: hosts, Bundle: bundle.NewSet(testBundle())})
		return plantest.Render(t, slices.DeleteFunc(steps, func(s plan.Step) bool { return s.Host == "w2" }), nil)
	}
	if before, after := text(""), text("- {name: w2, address: 10.0.0.22, roles: [worker]}\n"); before != after {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}

// Files with passwords are marked secret, so that plans and encoded resources omit them, and only root can read them.
func TestPasswordsAreSecret(t *testing.T) {
	steps, _ := Steps(component.Context{Cluster: load(t, customized), Hosts: map[string]facts.Host{"w1": server},
		Bundle: bundle.NewSet(testBundle())})
	secret := []string{}
	for _, r := range steps[0].Resources {
		f, ok := r.(files.File)
		if !ok {
			continue
		}
		if strings.Contains(string(f.Content), "Basic ") && (!f.Secret || f.Mode != 0o600) {
			t.Errorf("%s: secret: %t, mode %o, content %s", f.Path, f.Secret, f.Mode, f.Content)
		}
		if f.Secret {
			secret = append(secret, f.Path)
		}
	}

	want := []string{"/etc/containerd/certs.d/docker.io/hosts.toml",
		"/etc/containerd/certs.d/harbor.example/hosts.toml",
		// This file has no password now, but its old content may have had one.
		"/etc/containerd/certs.d/mirror.example:5000/hosts.toml", "/etc/containerd/certs.d/10.0.0.9:5000/hosts.toml"}
	if !slices.Equal(secret, want) {
		t.Errorf("secret files = %q; want %q", secret, want)
	}
}

// containerd reads conf.d only if config.toml imports it. The import must precede the first table, or it would belong
// to that table.
func TestSettingsOfUsersAreRead(t *testing.T) {
	config := containerdConfig(load(t, "").Cluster.Runtime, server, "pause", false)
	imports := strings.Index(config, `imports = ["/etc/containerd/conf.d/*.toml"]`)
	table := strings.Index(config, "\n[")
	if imports < 0 || table < imports {
		t.Errorf("unexpected config.toml:\n%s", config)
	}
}

// Each runtime binary is installed at the path that distro/ builds it for.
func TestBundlesAreKnown(t *testing.T) {
	components, err := filepath.Glob("../../../distro/*/component.yaml")
	if err != nil || len(components) == 0 {
		t.Fatal(err, len(components))
	}

	place := regexp.MustCompile(`(?m)path: ([^,\s]+)`)
	name := regexp.MustCompile(`name: ([^,\s]+), package`)
	placed := 0
	for _, c := range components {
		content, err := os.ReadFile(c)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(content), "\ntest: true\n") {
			continue
		}

		for line := range strings.Lines(string(content)) {
			n := name.FindStringSubmatch(line)
			p := place.FindStringSubmatch(line)
			if n != nil && p != nil && slices.Contains(containerdEngine(v1alpha1.Runtime{}).programs, n[1]) {
				placed++
				if "/"+p[1] != bundle.ProgramPath(n[1]) {
					t.Errorf("%s: %s is at %s; want %s", c, n[1], p[1], bundle.ProgramPath(n[1]))
				}
			}
		}

		if strings.Contains(c, "/cni/") {
			placed++
			if !strings.Contains(string(content), "path: "+bundle.ProgramPath("cni")[1:]+"\n") {
				t.Errorf("%s: cni is not at %s", c, bundle.ProgramPath("cni"))
			}
		}
	}

	if placed != len(containerdEngine(v1alpha1.Runtime{}).programs) {
		t.Errorf("found the paths of %d of %d binaries", placed, len(containerdEngine(v1alpha1.Runtime{}).programs))
	}
}

func TestBundlesHaveThePackages(t *testing.T) {
	collected, err := os.ReadFile("../../../distro/debian-12.yaml")
	if err != nil {
		t.Fatal(err)
	}

	in := component.Context{Cluster: load(t, ""), Hosts: map[string]facts.Host{"cp1": {AppArmor: true}}}
	for _, name := range packages(in, *in.Cluster.Host("cp1")) {
		if !regexp.MustCompile(`(?m)^- ` + regexp.QuoteMeta(name) + `\b`).Match(collected) {
			t.Errorf("distro/debian-12.yaml does not list %s", name)
		}
	}

	if !slices.Contains(packages(in, *in.Cluster.Host("cp1")), "apparmor") {
		t.Errorf("a host with AppArmor gets %q", packages(in, *in.Cluster.Host("cp1")))
	}
	if got := packages(in, *in.Cluster.Host("w1")); slices.Contains(got, "apparmor") {
		t.Errorf("a host without AppArmor gets %q", got)
	}
	if got := packages(in, *in.Cluster.Host("lb1")); got != nil {
		t.Errorf("a load balancer needs %q", got)
	}
}

func TestBundlesThatLackSomething(t *testing.T) {
	b := testBundle()
	b.Parts = slices.DeleteFunc(b.Parts,
		func(p bundle.Part) bool { return p.Name == "runc" || p.ShortName() == "pause" })
	steps, problems := Steps(component.Context{Cluster: load(t, ""), Hosts: map[string]facts.Host{"cp1": server},
		Bundle: bundle.NewSet(b)})
	var got []string
	for _, p := range problems {
		if !p.Blocks() || p.Host != "" {
			t.Errorf("%+v does not block the whole plan", p)
		}
		got = append(got, p.Message)
	}

	want := []string{"the bundle for Kubernetes v1.37.1 does not contain the binary runc",
		"the bundle for Kubernetes v1.37.1 does not contain the pause image"}
	if len(steps) > 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("got findings %q and %d steps", got, len(steps))
	}
}

func TestQuote(t *testing.T) {
	for s, want := range map[string]string{
		"/var/lib/containerd": `"/var/lib/containerd"`,
		`a"b\c`:               `"a\"b\\c"`,
		"tab\tend\x7f":        `"tab\u0009end\u007F"`,
		"Größe":               `"Größe"`,
	} {
		if got := quote(s); got != want {
			t.Errorf("quote(%q) = %s; want %s", s, got, want)
		}
	}
}
