package controlplane

import (
	"fmt"
	"maps"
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
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const hosts = `
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
`

func load(t *testing.T, hosts, more string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml",
		[]byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\nhosts:"+hosts+more))
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Load(t.Context(), spec, ".")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func testBundle() *bundle.Bundle {
	b := &bundle.Bundle{Kubernetes: "v1.37.1", Platform: "linux/amd64"}
	for _, name := range []string{apiServer, controllerManager, scheduler} {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: "registry.k8s.io/" + name + ":v1.37.1",
			Digest: v1.Hash{Algorithm: "sha256", Hex: strings.Repeat("c", 64)}.String()})
	}
	return b
}

func steps(t *testing.T, c *cluster.Cluster, f facts.Host) ([]plan.Step, []plan.Finding) {
	t.Helper()
	s, problems := Steps(component.Context{Cluster: c, Hosts: map[string]facts.Host{"cp1": f, "w1": f},
		Bundle: bundle.NewSet(testBundle())})
	if err := plan.Check(s, []plan.Group{{Name: cluster.ControlPlanes, AtOnce: 1}}); err != nil {
		t.Error(err)
	}
	return s, problems
}

const settings = `
endpoint: {name: kube.example}
network:
  podRanges: ["fd00:10:244::/56", 10.244.0.0/16]
  serviceRanges: ["fd00:10:96::/112", 10.96.0.0/16]
  dnsDomain: prod.example
apiServer:
  port: 8443
  extraSANs: [198.51.100.7, "*.kube.example", 10.0.0.11]
  extraArgs: {authentication-config: /etc/kubernetes/pki/mine.yaml, enable-admission-plugins: "NodeRestriction,AlwaysPullImages"}
controllerManager: {extraArgs: {bind-address: "::", terminated-pod-gc-threshold: "100"}}
scheduler: {extraArgs: {v: "4"}}
certificates: {algorithm: RSA-2048, validity: 720h}
encryption: {provider: none}
audit: {disabled: true}
cloudProvider: external
`

func TestSteps(t *testing.T) {
	elsewhere := []v1alpha1.Host{{Name: "e1", InternalAddresses: []string{"10.0.0.31"},
		Roles: []v1alpha1.Role{v1alpha1.Etcd}}}
	for _, c := range []struct {
		name, hosts, more string
		facts             facts.Host
		etcd              []v1alpha1.Host
	}{
		{"debian", hosts, "", facts.Host{Packages: "apt"}, nil},
		{"rocky-settings", `
- {name: cp1, address: cp1.example, internalAddresses: ["fd00::11", 10.0.0.11], roles: [control-plane, worker]}
`, settings, facts.Host{Packages: "dnf"}, nil},
		{"etcd-elsewhere", hosts, "audit: {maxAge: 7, maxBackup: 3, maxSize: 50}\n", facts.Host{Packages: "apt"},
			elsewhere},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := load(t, c.hosts, c.more)
			model.Hosts = append(model.Hosts, c.etcd...)
			s, problems := steps(t, model, c.facts)
			plantest.Golden(t, c.name, s, problems)
		})
	}
}

func manifest(t *testing.T, c *cluster.Cluster, program string) string {
	t.Helper()
	s, _ := steps(t, c, facts.Host{Packages: "apt"})
	for _, r := range s[0].Resources {
		if f, ok := r.(files.File); ok && strings.HasSuffix(f.Path, "/manifests/"+program+".yaml") {
			return string(f.Content)
		}
	}
	t.Fatalf("no manifest for %s", program)
	return ""
}

// Without a local kube-proxy, API servers reach aggregated API servers at their Pod addresses. Otherwise they use
// Services.
func TestAggregatedAPIsOfStandaloneControlPlanes(t *testing.T) {
	const flag = "--enable-aggregator-routing=true"
	alone := load(t, hosts, "controlPlane: {standalone: true}\n")
	if got := manifest(t, alone, apiServer); !strings.Contains(got, flag) {
		t.Errorf("missing %s in\n%s", flag, got)
	}
	if got := manifest(t, load(t, hosts, ""), apiServer); strings.Contains(got, flag) {
		t.Errorf("unexpected %s in\n%s", flag, got)
	}
	if Programs(alone)[apiServer].Flags["enable-aggregator-routing"] != "true" {
		t.Error("the flag is missing from the settings for kubeadm")
	}
}

// Nothing that Kubewright itself writes into manifests is masked as a secret.
func TestManifestsAreShownWhole(t *testing.T) {
	s, _ := steps(t, load(t, hosts, ""), facts.Host{Packages: "apt"})
	seen := 0
	for _, r := range s[0].Resources {
		f, ok := r.(files.File)
		if !ok || !f.ShowMasked {
			continue
		}
		seen++
		changes := f.Diff(resource.Observed{State: resource.Absent})
		if len(changes) != 1 || !slices.Equal(changes[0].Lines, resource.DiffLines("", string(f.Content))) {
			t.Errorf("%s is shown as %+v", f.Path, changes)
		}
	}

	if seen != 3 {
		t.Errorf("got %d manifests; want 3", seen)
	}
}

// Changing an API server setting replaces the API server's Pod, but no other Pod.
func TestSettingsOfAPIServersRestartThem(t *testing.T) {
	before := load(t, hosts, "")
	after := load(t, hosts, "audit: {maxAge: 7}\n")
	if manifest(t, before, apiServer) == manifest(t, after, apiServer) {
		t.Error("changing audit.maxAge did not change the API server's manifest")
	}
	for _, other := range []string{controllerManager, scheduler} {
		if manifest(t, before, other) != manifest(t, after, other) {
			t.Errorf("%s is restarted by an API server setting", other)
		}
	}
}

// The user's audit policy replaces the default one and restarts the API servers, which read it at startup.
func TestAuditPolicyOfTheUser(t *testing.T) {
	ours := load(t, hosts, "")
	theirs := load(t, hosts, "")
	theirs.AuditPolicy = []byte("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: None}]\n")
	if manifest(t, ours, apiServer) == manifest(t, theirs, apiServer) {
		t.Error("changing the audit policy does not restart API servers")
	}

	s, _ := steps(t, theirs, facts.Host{})
	for _, r := range s[0].Resources {
		if f, ok := r.(files.File); ok && f.Path == AuditPolicyFile && string(f.Content) == string(theirs.AuditPolicy) {
			return
		}
	}
	t.Error("the user's audit policy is not written")
}

// Programs must return every setting that kubeadm needs to know, that is, every manifest difference that
// TestLikeKubeadm (internal/component/all) finds.
func TestPrograms(t *testing.T) {
	const hardened = "profiling tls-cipher-suites +"
	const always = "kubelet-certificate-authority profiling shutdown-delay-duration " +
		"shutdown-send-retry-after shutdown-watch-termination-grace-period tls-cipher-suites"
	for _, c := range []struct {
		name, more string
		want       map[string]string // flag names, then "+", then volume names
	}{
		{"standard", "", map[string]string{
			apiServer: "admission-control-config-file audit-log-maxage audit-log-maxbackup audit-log-maxsize " +
				"audit-log-path audit-policy-file authentication-config enable-admission-plugins " +
				"encryption-provider-config " + always +
				" + authentication admission audit-policy audit-logs encryption",
			controllerManager: "kube-api-burst kube-api-qps node-cidr-mask-size " + hardened, scheduler: hardened}},
		{"little",
			"audit: {disabled: true}\nencryption: {provider: none}\ncloudProvider: external\n" +
				"certificates: {validity: 720h}\n", map[string]string{
				apiServer: "admission-control-config-file authentication-config enable-admission-plugins " + always +
					" + authentication admission",
				controllerManager: "cloud-provider cluster-signing-duration kube-api-burst kube-api-qps " +
					"node-cidr-mask-size " + hardened, scheduler: hardened}},
		{"separate events etcd",
			"audit: {disabled: true}\nencryption: {provider: none}\netcd: {events: {hosts: [cp1]}}\n" +
				"scheduler: {extraArgs: {config: /etc/profiles.yaml}}\n",
			map[string]string{
				apiServer: "admission-control-config-file authentication-config enable-admission-plugins " +
					"etcd-servers-overrides " + always + " + authentication admission",
				controllerManager: "kube-api-burst kube-api-qps node-cidr-mask-size " + hardened,
				scheduler:         hardened + " extra-030dc805"}},
	} {
		got := map[string]string{}
		model := load(t, hosts, c.more)
		for name, p := range Programs(model) {
			words := append(slices.Sorted(maps.Keys(p.Flags)), "+")
			text := manifest(t, model, name)
			for flag, value := range p.Flags {
				if !strings.Contains(text, "--"+flag+"="+value+"\n") {
					t.Errorf("%s: %s is not run with %s=%s", c.name, name, flag, value)
				}
			}

			for _, m := range p.Mounts {
				words = append(words, m.Name)
				if !strings.Contains(text, "mountPath: "+m.Path+"\n") {
					t.Errorf("%s: %s does not mount %s", c.name, name, m.Path)
				}
			}
			got[name] = strings.Join(words, " ")
		}

		if !maps.Equal(got, c.want) {
			t.Errorf("%s: %q; want %q", c.name, got, c.want)
		}
	}
}

// Adding a control plane node or a worker does not change existing control plane nodes. TestGoaway covers the
// exception: the growth of a single control plane.
func TestOneMoreHostTouchesNoOther(t *testing.T) {
	const worker = "- {name: w2, address: 10.0.0.22, roles: [worker]}\n"
	planes := func(a, b int) string {
		const plane = "- {name: cp%d, address: 10.0.0.1%[1]d, roles: [control-plane]}\n"
		return fmt.Sprintf(plane, a) + fmt.Sprintf(plane, b)
	}

	three := hosts + planes(2, 3)
	for _, c := range []struct{ have, more string }{{hosts, worker}, {three, worker}, {three, planes(4, 5)}} {
		before, _ := steps(t, load(t, c.have, ""), facts.Host{})
		after, _ := steps(t, load(t, c.have+c.more, ""), facts.Host{})
		if a, b := plantest.Render(t, before, nil), plantest.Render(t, after, nil); a != b {
			t.Errorf("adding %s changes the steps:\n%s", c.more, strings.Join(resource.UnmaskedDiff(a, b), "\n"))
		}
	}
}

// The user's authentication configuration replaces Kubewright's.
func TestAuthenticationOfTheUser(t *testing.T) {
	for _, c := range []struct {
		name, args, path string
	}{
		{"none", `{v: "2"}`, authenticationFile},
		{"file", `{authentication-config: /etc/kubernetes/mine.yaml}`, "/etc/kubernetes/mine.yaml"},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := load(t, hosts, "apiServer: {extraArgs: "+c.args+"}\n")
			s, problems := steps(t, model, facts.Host{})
			if len(problems) > 0 {
				t.Errorf("unexpected findings: %v", problems)
			}

			text := manifest(t, model, apiServer)
			for _, want := range []string{"--authentication-config=" + c.path + "\n", "mountPath: " + c.path + "\n",
				"path: " + c.path + "\n"} {
				if !strings.Contains(text, want) {
					t.Errorf("missing %q in\n%s", want, text)
				}
			}

			there := slices.ContainsFunc(s[0].Resources, func(r resource.Resource) bool {
				return r.ID().Name == authenticationFile
			})
			if ours := c.path == authenticationFile; there != ours {
				t.Errorf("Kubewright's file is written: %t; want %t", there, ours)
			}
		})
	}
}

func TestBundleThatLacksImages(t *testing.T) {
	b := testBundle()
	b.Parts = b.Parts[1:2]
	s, problems := Steps(component.Context{Cluster: load(t, hosts, ""), Hosts: map[string]facts.Host{"cp1": {}},
		Bundle: bundle.NewSet(b)})
	var got []string
	for _, p := range problems {
		if !p.Blocks() || p.Host != "" {
			t.Errorf("%+v does not block the whole plan", p)
		}
		got = append(got, p.Message)
	}

	want := []string{"the bundle for Kubernetes v1.37.1 does not contain the kube-apiserver image",
		"the bundle for Kubernetes v1.37.1 does not contain the kube-scheduler image"}
	if len(s) > 0 || !slices.Equal(got, want) {
		t.Errorf("%d steps, problems %q", len(s), got)
	}
}

// issuedBy returns the cluster file section that sets the service account issuers.
func issuedBy(issuers string) string {
	return "apiServer: {extraArgs: {service-account-issuer: \"" + issuers + "\"}}\n"
}

// flagsOf returns all values of the named flag in a manifest, separated by spaces.
func flagsOf(manifest, name string) string {
	var all []string
	for line := range strings.Lines(manifest) {
		if value, is := strings.CutPrefix(strings.TrimSpace(line), "- --"+name+"="); is {
			all = append(all, value)
		}
	}
	return strings.Join(all, " ")
}

// User-supplied list flags keep the entries that the cluster needs.
func TestListsOfTheUser(t *testing.T) {
	const ours = "https://kubernetes.default.svc.cluster.local"
	for _, c := range []struct{ more, program, flag, want string }{
		{"", apiServer, "enable-admission-plugins", "NodeRestriction,EventRateLimit"},
		{"apiServer: {extraArgs: {enable-admission-plugins: AlwaysPullImages}}\n", apiServer,
			"enable-admission-plugins", "AlwaysPullImages,NodeRestriction,EventRateLimit"},
		{"apiServer: {extraArgs: {disable-admission-plugins: NodeRestriction}}\n", apiServer,
			"enable-admission-plugins", "EventRateLimit"},
		{"apiServer: {extraArgs: {authorization-mode: RBAC}}\n", apiServer, "authorization-mode", "RBAC,Node"},
		{"apiServer: {extraArgs: {authorization-config: /etc/kubernetes/pki/who.yaml}}\n", apiServer,
			"authorization-mode", ""},
		{"", apiServer, "api-audiences", ""},
		{"apiServer: {extraArgs: {api-audiences: vault}}\n", apiServer, "api-audiences", "vault," + ours},
		{"apiServer: {extraArgs: {api-audiences: vault, service-account-issuer: \"https://own.example\"}}\n", apiServer,
			"api-audiences", "vault,https://own.example," + ours},
		{issuedBy("https://own.example"), apiServer, "service-account-issuer", "https://own.example " + ours},
		{"controllerManager: {extraArgs: {controllers: -nodeipam}}\n", controllerManager, "controllers",
			"-nodeipam,*,bootstrapsigner,tokencleaner"},
	} {
		model := load(t, hosts, c.more)
		if got := flagsOf(manifest(t, model, c.program), c.flag); got != c.want {
			t.Errorf("%q: %s is %q; want %q", c.more, c.flag, got, c.want)
		}
		// kubeadm replaces its own value with the user's, so it must be given the full list.
		if _, given := model.Cluster.APIServer.ExtraArgs[c.flag]; given && c.program == apiServer &&
			Programs(model)[apiServer].Flags[c.flag] == "" {
			t.Errorf("%q: the settings for kubeadm lack Kubewright's entries in %s", c.more, c.flag)
		}
	}
}

// No API server issues tokens with an issuer that another API server does not accept yet.
func TestAnIssuerComesInTwoRounds(t *testing.T) {
	const ours, own = "https://kubernetes.default.svc.cluster.local", "https://own.example"
	model := load(t, hosts+"- {name: cp2, address: 10.0.0.12, roles: [control-plane]}\n- {name: cp3, address: "+
		"10.0.0.13, roles: [control-plane]}\n", issuedBy(own))
	for _, c := range []struct {
		cp1, cp2    string
		unreachable bool // cp3 is unreachable; otherwise it is new
		want        string
	}{
		{"", "", false, own + " " + ours}, // a new cluster
		{ours, ours, false, ours + " " + own},
		{ours + "," + own, ours, false, ours + " " + own},
		{ours + "," + own, ours + "," + own, false, own + " " + ours},
		{own + "," + ours, ours + "," + own, false, own + " " + ours},
		{own, own, false, own + " " + ours}, // as configured by the first release
		// The issuers that cp3 accepts are unknown.
		{ours + "," + own, ours + "," + own, true, ours + " " + own},
		{ours + "," + own, own + "," + ours, true, ours + " " + own},
		{own + "," + ours, ours + "," + own, true, own + " " + ours},
		{"", ours + "," + own, true, ours + " " + own},
		{"", own + "," + ours, true, own + " " + ours},
		{own, own, true, own + " " + ours},
	} {
		has := map[string]facts.Host{"w1": {}, "cp3": {}}
		if c.unreachable {
			delete(has, "cp3")
		}
		for name, issuers := range map[string]string{"cp1": c.cp1, "cp2": c.cp2} {
			settings := map[string]string{facts.TokenIssuer: issuers}
			has[name] = facts.Host{Kubernetes: facts.Kubernetes{Settings: settings}}
		}

		s, _ := Steps(component.Context{Cluster: model, Hosts: has, Bundle: bundle.NewSet(testBundle())})
		got := "no manifest"
		for _, r := range s[0].Resources {
			if f, ok := r.(files.File); ok && strings.HasSuffix(f.Path, "/"+apiServer+".yaml") {
				got = flagsOf(string(f.Content), issuerFlag)
			}
		}
		if got != c.want {
			t.Errorf("with issuers %q and %q (cp3 unreachable: %t), cp1 gets %s; want %s", c.cp1, c.cp2,
				c.unreachable, got, c.want)
		}
	}
}

func TestOnlyAnAPIServerRestartWarnsAboutLeaders(t *testing.T) {
	s, _ := steps(t, load(t, hosts, ""), facts.Host{})
	for _, c := range []struct {
		pod            string
		restarts, want bool
	}{{apiServer, true, true}, {apiServer, false, false}, {scheduler, true, false}} {
		p := plan.Plan{Steps: []plan.StepChange{{Step: s[0], Changes: []plan.ResourceChange{{
			Resource: files.File{Path: "/etc/kubernetes/manifests/" + c.pod + ".yaml"}.ID(),
			Changes:  []resource.Change{{What: resource.WhatContent, Disturbs: c.restarts}},
		}}}}}
		got := slices.ContainsFunc(p.Warnings(), func(w plan.Finding) bool {
			return w.Host == "cp1" && strings.Contains(w.Message, "leading controller manager")
		})
		if got != c.want {
			t.Errorf("%+v: got the warnings %v", c, p.Warnings())
		}
	}
}
