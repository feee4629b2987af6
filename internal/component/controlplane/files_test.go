package controlplane

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// withUserFiles returns a cluster with user-supplied files, given as pairs of path and content.
func withUserFiles(t *testing.T, more string, list ...string) *cluster.Cluster {
	t.Helper()
	c := load(t, hosts, more)
	for pair := range slices.Chunk(list, 2) {
		c.Files = append(c.Files, cluster.File{Content: []byte(pair[1]),
			File: v1alpha1.File{Source: "mine", Path: pair[0], Mode: "0600", Owner: "root:root"}})
	}
	return c
}

// extraMounts returns the paths that a component mounts because of its options. Writable paths end in *.
func extraMounts(t *testing.T, c *cluster.Cluster, program string) string {
	t.Helper()
	var pod corev1.Pod
	if err := yaml.Unmarshal([]byte(manifest(t, c, program)), &pod); err != nil {
		t.Fatal(err)
	}

	var list []string
	for _, m := range pod.Spec.Containers[0].VolumeMounts {
		if strings.HasPrefix(m.Name, "extra-") {
			list = append(list, m.MountPath+map[bool]string{false: "*"}[m.ReadOnly])
		}
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

func TestFilesOfFlags(t *testing.T) {
	for _, c := range []struct {
		name, args        string
		files             []string
		mounted, required string
	}{
		{"user-supplied file", "{extraArgs: {token-auth-file: /etc/t}}", []string{"/etc/t", "", "/etc/other", ""},
			"/etc/t", ""},
		{"file on the host", "{extraArgs: {token-auth-file: /etc//t}}", nil, "/etc/t", "/etc/t"},
		{"empty value", `{extraArgs: {token-auth-file: ""}}`, nil, "", ""},
		{"certificate and key", "{extraArgs: {tls-sni-cert-key: '/a.crt,/a.key:x.example,y.example'}}",
			[]string{"/a.crt", ""},
			"/a.crt /a.key", "/a.key"},
		{"nested and circular references", "{extraArgs: {authorization-config: /etc/k/authz}}", []string{
			"/etc/k/authz", `{"kubeConfigFile":"/etc/hook/conf"}`,
			"/etc/hook/conf", "certificate-authority: ca.pem\r\n",
			"/etc/hook/ca.pem", "see ../k/authz", "/etc/hook/con", "", "/etc/k/ca.pem", ""},
			"/etc/hook/ca.pem /etc/hook/conf /etc/k/authz", ""},
		{"already mounted", "{extraArgs: {token-auth-file: /etc/kubernetes/pki/t}}", nil, "", "/etc/kubernetes/pki/t"},
		{"CA created by apply", "{extraArgs: {peer-ca-file: /etc/kubernetes/pki/ca.crt}}", nil, "", ""},
		{"file written by apply", "{extraArgs: {authentication-config: " + authenticationFile + "}}", nil, "", ""},
		{"in a mounted directory", "{extraArgs: {token-auth-file: /srv/t, tracing-config-file: /srvx}, extraMounts: " +
			"[{path: /srv}, {path: /srv}, {path: /srv/run, writable: true}]}", nil,
			"/srv /srv/run* /srvx", "/srv/t /srvx"},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := withUserFiles(t, "apiServer: "+c.args+"\n", c.files...)
			if got := extraMounts(t, model, apiServer); got != c.mounted {
				t.Errorf("the API server mounts %q; want %q", got, c.mounted)
			}
			if got := extraMounts(t, model, scheduler) + extraMounts(t, model, controllerManager); got != "" {
				t.Errorf("other components mount %q", got)
			}

			var required []string
			s, _ := steps(t, model, facts.Host{Kubernetes: facts.Kubernetes{API: true}})
			for _, r := range s[0].Resources {
				f, is := r.(files.Required)
				if !is { // the checks must come before any change
					break
				}
				required = append(required, f.Path)
			}

			if got := strings.Join(required, " "); got != c.required {
				t.Errorf("required host files = %q; want %q", got, c.required)
			}
		})
	}
}

// A changed file restarts only the component that reads it. It is written once, in the step that runs on one control
// plane node at a time.
func TestAChangedFileRestartsItsReader(t *testing.T) {
	const more = "scheduler: {extraArgs: {config: /s, tls-cert-file: /crt}}\n" +
		"controllerManager: {extraArgs: {tls-cert-file: /crt}}\n"
	with := func(nested string) *cluster.Cluster {
		return withUserFiles(t, more, "/s", "ca: /nested", "/nested", nested, "/crt", "")
	}
	for program, want := range map[string]bool{scheduler: true, controllerManager: false, apiServer: false} {
		if got := manifest(t, with("a"), program) != manifest(t, with("b"), program); got != want {
			t.Errorf("%s restarts: %t; want %t", program, got, want)
		}
	}

	s, _ := steps(t, with("a"),
		facts.Host{Kubernetes: facts.Kubernetes{Manifests: map[string]string{apiServer + ".yaml": "image"}}})
	var written []string
	for _, r := range s[0].Resources {
		if f, is := r.(files.File); is && (f.Owner != "" || strings.HasSuffix(f.Path, "/kube-scheduler.yaml")) {
			written = append(written, f.Path)
		}
	}

	const want = "[/crt /s /nested /etc/kubernetes/manifests/kube-scheduler.yaml]"
	if got := fmt.Sprint(written); got != want {
		t.Errorf("the step writes %s; want %s", got, want)
	}
}

func TestAdmission(t *testing.T) {
	for _, c := range []struct {
		more, plugins string
		file          []string // nil if Kubewright writes no file
	}{
		{"{}", "NodeRestriction,EventRateLimit", []string{"{enforce: privileged, warn: baseline, audit: baseline}",
			`["kube-flannel", "kube-system"]`, "qps: 200, burst: 2000"}},
		{`{podSecurity: {enforce: restricted, exemptNamespaces: [kube-system, "no"]}, eventRateLimit: 3}`,
			"NodeRestriction,EventRateLimit", []string{"{enforce: restricted, warn: restricted, audit: restricted}",
				`["kube-flannel", "kube-system", "no"]`, "qps: 3, burst: 30"}},
		{"{extraArgs: {disable-admission-plugins: EventRateLimit}}", "NodeRestriction", []string{"PodSecurity"}},
		{"{extraArgs: {admission-control-config-file: /etc/mine}}", "NodeRestriction", nil},
	} {
		model := load(t, hosts, "apiServer: "+c.more+"\n")
		text := manifest(t, model, apiServer)
		list := admissionFiles(model)
		if !strings.Contains(text, "--"+pluginsFlag+"="+c.plugins+"\n") ||
			strings.Contains(text, admissionFile) != (c.file != nil) || len(list) != min(len(c.file), 1) {
			t.Fatalf("%s: %d files, and\n%s", c.more, len(list), text)
		}
		for _, want := range c.file {
			if !strings.Contains(string(list[0].Content), want) {
				t.Errorf("%s: missing %s in\n%s", c.more, want, list[0].Content)
			}
		}
	}
}

func TestAnonymousEverywhereIsWarnedOf(t *testing.T) {
	for content, warnings := range map[string]int{"jwt: []": 1, "anonymous: {enabled: true}": 1,
		cluster.AnonymousSection: 0, authenticationConfig: 0} {
		c := withUserFiles(t, "apiServer: {extraArgs: {authentication-config: /a}}\n", "/a", content)
		if got := Guard(c, nil); len(got) != warnings || (warnings > 0 && got[0].Blocks()) {
			t.Errorf("Guard() with %q = %+v; want %d findings that do not block", content, got, warnings)
		}
	}
}
