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
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// bringing is a cluster with files of the user's: path, content, path, content.
func bringing(t *testing.T, more string, list ...string) *cluster.Cluster {
	t.Helper()
	c := load(t, hosts, more)
	for pair := range slices.Chunk(list, 2) {
		c.Files = append(c.Files, cluster.File{Content: []byte(pair[1]),
			File: v1alpha1.File{Source: "mine", Path: pair[0], Mode: "0600", Owner: "root:root"}})
	}
	return c
}

// extraMounts are the paths that a program sees by its options, those that it may write to with a *.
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
		{"brought", "{extraArgs: {token-auth-file: /etc/t}}", []string{"/etc/t", "", "/etc/other", ""}, "/etc/t", ""},
		{"of the host", "{extraArgs: {token-auth-file: /etc//t}}", nil, "/etc/t", "/etc/t"},
		{"switched off", `{extraArgs: {token-auth-file: ""}}`, nil, "", ""},
		{"a pair", "{extraArgs: {tls-sni-cert-key: '/a.crt,/a.key:x.example,y.example'}}", []string{"/a.crt", ""},
			"/a.crt /a.key", "/a.key"},
		{"named in turn, and in a circle", "{extraArgs: {authorization-config: /etc/k/authz}}", []string{
			"/etc/k/authz", `{"kubeConfigFile":"/etc/hook/conf"}`,
			"/etc/hook/conf", "certificate-authority: ca.pem\r\n",
			"/etc/hook/ca.pem", "see ../k/authz", "/etc/hook/con", "", "/etc/k/ca.pem", ""},
			"/etc/hook/ca.pem /etc/hook/conf /etc/k/authz", ""},
		{"seen anyway", "{extraArgs: {token-auth-file: /etc/kubernetes/pki/t}}", nil, "", "/etc/kubernetes/pki/t"},
		{"made by the run", "{extraArgs: {peer-ca-file: /etc/kubernetes/pki/ca.crt}}", nil, "", ""},
		{"written by the run", "{extraArgs: {authentication-config: " + authenticationFile + "}}", nil, "", ""},
		{"in a directory", "{extraArgs: {token-auth-file: /srv/t, tracing-config-file: /srvx}, extraMounts: " +
			"[{path: /srv}, {path: /srv}, {path: /srv/run, writable: true}]}", nil,
			"/srv /srv/run* /srvx", "/srv/t /srvx"},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := bringing(t, "apiServer: "+c.args+"\n", c.files...)
			if got := extraMounts(t, model, apiServer); got != c.mounted {
				t.Errorf("the API server sees %q; want %q", got, c.mounted)
			}
			if got := extraMounts(t, model, scheduler) + extraMounts(t, model, controllerManager); got != "" {
				t.Errorf("others see %q", got)
			}
			var required []string
			s, _ := steps(t, model, facts.Host{Kubernetes: facts.Kubernetes{API: true}})
			for _, r := range s[0].Resources {
				f, is := r.(files.Required)
				if !is { // nothing is changed before them
					break
				}
				required = append(required, f.Path)
			}
			if got := strings.Join(required, " "); got != c.required {
				t.Errorf("the host has to have %q; want %q", got, c.required)
			}
		})
	}
}

// A file restarts its reader alone, and is written once, in the step that only one control plane is in at a time.
func TestAChangedFileRestartsItsReader(t *testing.T) {
	const more = "scheduler: {extraArgs: {config: /s, tls-cert-file: /crt}}\n" +
		"controllerManager: {extraArgs: {tls-cert-file: /crt}}\n"
	with := func(nested string) *cluster.Cluster {
		return bringing(t, more, "/s", "ca: /nested", "/nested", nested, "/crt", "")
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
		file          []string // nil if there is none of ours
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
		text, list := manifest(t, model, apiServer), admissionFiles(model)
		if !strings.Contains(text, "--"+pluginsFlag+"="+c.plugins+"\n") ||
			strings.Contains(text, admissionFile) != (c.file != nil) || len(list) != min(len(c.file), 1) {
			t.Fatalf("%s: %d files, and\n%s", c.more, len(list), text)
		}
		for _, want := range c.file {
			if !strings.Contains(string(list[0].Content), want) {
				t.Errorf("%s: there is no %s in\n%s", c.more, want, list[0].Content)
			}
		}
	}
}

func TestAnonymousEverywhereIsWarnedOf(t *testing.T) {
	for content, warnings := range map[string]int{"jwt: []": 1, "anonymous: {enabled: true}": 1,
		cluster.AnonymousSection: 0, authenticationConfig: 0} {
		c := bringing(t, "apiServer: {extraArgs: {authentication-config: /a}}\n", "/a", content)
		if got := Guard(c, nil); len(got) != warnings || warnings > 0 && got[0].Blocks {
			t.Errorf("%s: %+v", content, got)
		}
	}
}
