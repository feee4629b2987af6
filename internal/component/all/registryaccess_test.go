package all_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// registryPlan holds the planned files by host name and path, such as "r1/etc/hosts", and the findings.
type registryPlan struct {
	files    map[string]files.File
	findings []plan.Finding
}

// planRegistry plans a cluster with each runtime and two registry hosts. The texts are further fields of the second
// user and of the registry, and before holds the hosts' facts.
func planRegistry(t *testing.T, user, fields string, before map[string]facts.Registry) registryPlan {
	t.Setenv("PASSWORD", "a-user's-password")
	in := alltest.InputFor(t, fmt.Sprintf(`- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker], runtime: {name: cri-o}}
- {name: w2, address: 10.0.0.22, roles: [worker], runtime: {name: docker}}
- {name: "r[1-2]", address: "10.0.0.[31-32]", roles: [registry]}
registry:
  address: 10.0.0.31
  users: [{username: admin, passwordEnv: PASSWORD}, {username: ci, passwordEnv: PASSWORD, %s}]
  %s
`, user, fields), func(name string, f *facts.Host) { f.Registry = before[name] })
	return planFiles(in)
}

func planFiles(in all.Input) registryPlan {
	steps, findings := all.Standard(clustertest.WithOptional(clustertest.Everything()))(in)
	p := registryPlan{files: map[string]files.File{}, findings: findings}
	for _, s := range steps {
		for _, r := range s.Resources {
			if f, ok := r.(files.File); ok {
				p.files[s.Host+f.Path] = f
			}
		}
	}
	return p
}

func (p registryPlan) configOf(t *testing.T, host string) (settings registry.Settings, users registry.Users) {
	for path, into := range map[string]any{registry.SettingsPath: &settings, registry.UsersPath: &users} {
		if err := json.Unmarshal(p.files[host+path].Content, into); err != nil {
			t.Fatalf("%s on %s: %v; blocking findings: %q", path, host, err, clustertest.Blocking(p.findings))
		}
	}
	return settings, users
}

func TestExistingRegistryKeepsItsAccessUntilDecided(t *testing.T) {
	type hosts = map[string]facts.Registry
	old := facts.Registry{Installed: true, Public: true, UndecidedUsers: []string{"admin", "ci"},
		NodePassword: "STORED"}
	undecided := registry.Rights{Undecided: true}
	both := []string{"registry.public", "registry.users"}
	for name, c := range map[string]struct {
		user, fields string
		before       hosts
		// These are the results for the host r1 and the user ci, and the fields that the findings ask for.
		public bool
		rights registry.Rights
		asks   []string
	}{
		"new":                {},
		"new and public":     {fields: "public: true", public: true},
		"a worker's claims":  {before: hosts{"w1": old}},
		"existing":           {before: hosts{"r1": old}, public: true, rights: undecided, asks: both},
		"an added host":      {before: hosts{"r2": old}, public: true, rights: undecided, asks: both},
		"a stale peer":       {before: hosts{"r1": {Installed: true}, "r2": old}, asks: both},
		"only pulls decided": {before: hosts{"r1": old}, fields: "public: false", rights: undecided, asks: both[1:]},
		"pullCredentials": {before: hosts{"r1": old}, fields: "pullCredentials: {username: n, passwordEnv: PASSWORD}",
			rights: undecided, asks: both[1:]},
		"only pushes decided": {before: hosts{"r1": old}, user: "projects: [shop]", public: true,
			rights: registry.Rights{Projects: []string{"shop"}}, asks: both[:1]},
		"nodes have no login yet": {before: hosts{"r1": {Installed: true, Public: true}}, fields: "public: false",
			public: true},
		"a reader": {before: hosts{"r1": old}, user: "projects: []", fields: "public: false"},
		"an administrator": {before: hosts{"r1": old}, user: "admin: true", fields: "public: true", public: true,
			rights: registry.Rights{Admin: true}},
	} {
		t.Run(name, func(t *testing.T) {
			p := planRegistry(t, c.user, c.fields, c.before)
			settings, users := p.configOf(t, "r1")
			if settings.Private == c.public || !reflect.DeepEqual(users["ci"].Rights, c.rights) {
				t.Errorf("public = %t, and ci has %+v; want %t and %+v", !settings.Private, users["ci"].Rights,
					c.public, c.rights)
			}
			if !users["admin"].Admin {
				t.Error("the first user is not an administrator")
			}

			var asks []string
			for _, f := range p.findings {
				if f.Reason == condition.RegistryUndecided && !f.Blocks() {
					asks = append(asks, f.Subject)
				}
			}
			if !slices.Equal(asks, c.asks) {
				t.Errorf("the plan asks for %q; want %q", asks, c.asks)
			}
		})
	}
}

func TestEveryRuntimeGetsTheGeneratedLogin(t *testing.T) {
	const user, password = "kubewright+nodes", "STOREDPASSWORD"
	p := planRegistry(t, "", "", map[string]facts.Registry{"w1": {NodePassword: "FROMAWORKER"},
		"r2": {NodePassword: password}})
	basic := base64.StdEncoding.EncodeToString([]byte(user + ":" + password))
	certificate, key := registry.ClientKeyPair(password)
	for path, want := range map[string]string{
		"cp1" + facts.RegistryPasswordFile:                      password,
		"r1" + facts.RegistryPasswordFile:                       password,
		"cp1/etc/containerd/certs.d/10.0.0.31:5000/hosts.toml":  basic,
		"cp1/etc/containerd/certs.d/registry.k8s.io/hosts.toml": basic,
		"w1/etc/crio/auth.json":                                 basic,
		"w2/.docker/config.json":                                password,
		"w2/etc/docker/certs.d/10.0.0.31:5000/kubewright.cert":  string(certificate),
		"w2/etc/docker/certs.d/10.0.0.31:5000/kubewright.key":   string(key),
	} {
		if f := p.files[path]; !strings.Contains(string(f.Content), want) || !f.Secret || f.Random {
			t.Errorf("%s has %q, secret = %t, random = %t; want a secret file with %q", path, f.Content, f.Secret,
				f.Random, want)
		}
	}

	_, users := p.configOf(t, "r1")
	if want := registry.NewNodeUser(users[user].Salt, password); !reflect.DeepEqual(users[user], want) {
		t.Errorf("the user of nodes is %+v; want %+v", users[user], want)
	}
	for _, f := range p.findings {
		if strings.Contains(f.Message, "logs in to the mirror") {
			t.Errorf("unexpected finding: %s", f)
		}
	}
}

// A saved plan would be stale at once if its digest covered a password that differs in each run.
func TestFilesWithANewNodePasswordAreMarkedRandom(t *testing.T) {
	first := planRegistry(t, "", "", nil).files
	second := planRegistry(t, "", "", nil).files
	if path := "cp1" + facts.RegistryPasswordFile; first[path].Digest == second[path].Digest {
		t.Fatalf("two clusters got the password %q", first[path].Content)
	}
	for path, f := range first {
		if f.Secret && f.Digest != second[path].Digest && !f.Random {
			t.Errorf("%s differs between two plans, but is not marked as random", path)
		}
	}
}

func TestNodesKeepTheirLoginWithoutAControlPlane(t *testing.T) {
	t.Setenv("PASSWORD", "a-user's-password")
	in := alltest.InputFor(t, `- {name: cp1, address: 10.0.0.11, roles: [control-plane, registry]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
registry: {address: 10.0.0.11, users: [{username: admin, passwordEnv: PASSWORD}]}
`, func(string, *facts.Host) {})
	delete(in.Hosts, "cp1")

	const path = "w1/etc/containerd/certs.d/docker.io/hosts.toml"
	if f := planFiles(in).files[path]; !f.Withheld {
		t.Errorf("%s is planned as %q; want it withheld", path, f.Content)
	}
}

func TestBundledImagesInAProjectAreProtected(t *testing.T) {
	settings, _ := planRegistry(t, "projects: [shop, coredns]", "", nil).configOf(t, "r1")
	if want := []string{"coredns/coredns"}; !slices.Equal(settings.Mirrored, want) {
		t.Errorf("the protected repositories are %q; want %q", settings.Mirrored, want)
	}
}
