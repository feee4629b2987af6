package fromcluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/probe/survey"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const (
	allPlanes   = "cp1 cp2 cp3"
	allHosts    = allPlanes + " w1 w2"
	configTOML  = "/etc/containerd/config.toml"
	configYAML  = "/var/lib/kubelet/config.yaml"
	kubeletEnv  = "/var/lib/kubelet/kubeadm-flags.env"
	criTable    = "\n[plugins.\"" + criPlugin + "\"."
	testSecret  = "hunter2"
	kubeadmUnit = `[Service]
Environment="KUBELET_KUBECONFIG_ARGS=--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf"
Environment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml"
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
EnvironmentFile=-/etc/default/kubelet
ExecStart=
ExecStart=/usr/bin/kubelet $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
`
)

// fixture is a Fleet whose hosts have the files in testdata, and answer with the real reports.
type fixture struct {
	t        *testing.T
	files    map[string]map[string]string
	facts    map[string]facts.Host
	cluster  survey.Cluster
	objects  string
	defaults string
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func testdata(t testing.TB, name string) string {
	t.Helper()
	content, err := os.ReadFile("testdata/" + name)
	noError(t, err)
	return string(content)
}

// planeFiles returns the files of cp1.
func planeFiles(t testing.TB) map[string]string {
	files := map[string]string{
		"/usr/lib/systemd/system/kubelet.service":                   "[Service]\nExecStart=/usr/bin/kubelet\n",
		"/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf": kubeadmUnit,
		"/usr/lib/systemd/system/containerd.service":                testdata(t, "containerd/containerd.service"),
		configTOML: strings.Replace(testdata(t, "containerd/default.toml"), "Cgroup = false", "Cgroup = true", 1),
	}

	noError(t, fs.WalkDir(os.DirFS("testdata/kubeadm"), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files["/"+name] = testdata(t, "kubeadm/"+name)
		}
		return err
	}))
	return files
}

// newFixture returns a healthy cluster with the named hosts, whose addresses start at 10.0.0.11.
func newFixture(t *testing.T, names string) *fixture {
	f := &fixture{t: t, files: map[string]map[string]string{}, facts: map[string]facts.Host{},
		objects: testdata(t, "kubeadm/objects.yaml"), defaults: testdata(t, "containerd/default.toml")}
	for i, name := range strings.Fields(names) {
		address := fmt.Sprint("10.0.0.", 11+i)
		plane := oneOf(name, allPlanes)
		f.files[name] = planeFiles(t)
		for file, content := range f.files[name] {
			if strings.HasPrefix(file, "/etc/kubernetes") && i > 0 {
				f.files[name][file] = strings.NewReplacer("cp1", name, "10.0.0.11", address).Replace(content)
				if !plane || strings.HasSuffix(file, ".crt") {
					delete(f.files[name], file)
				}
			}
		}

		h := clustertest.Debian(v1alpha1.Host{Name: name, Address: address})
		h.DNS.Servers = []string{"192.0.2.53"}
		n := survey.Node{Name: name, Ready: true, Addresses: h.Addresses, Kubelet: "v1.34.3",
			Runtime: "containerd://1.7.24~ds1", Labels: map[string]string{"kubernetes.io/hostname": name}}
		if plane {
			n.Labels[cluster.ControlPlaneRole] = ""
			n.Taints = []corev1.Taint{{Key: cluster.ControlPlaneRole, Effect: corev1.TaintEffectNoSchedule}}
			h.Kubernetes = facts.Kubernetes{API: true, Shared: map[string]string{},
				Etcd:     facts.Etcd{Quorum: true, Members: []facts.EtcdMember{{ID: "a1", Name: name}}},
				Settings: map[string]string{facts.Endpoint: "https://10.0.0.11:6443"},
				CAs: map[string]facts.CA{pki.Kubernetes: {Key: true}, pki.Etcd: {Key: true},
					pki.FrontProxy: {Key: true}},
				Manifests: map[string]string{"etcd.yaml": "registry.k8s.io/etcd:3.6.5-0"}}
			for _, program := range []string{apiServer, controllerManager, scheduler} {
				h.Kubernetes.Manifests[program+".yaml"] = "mirror.example:5000/" + program + ":v1.34.3"
			}
		}
		f.facts[name] = h
		f.cluster.Nodes = append(f.cluster.Nodes, n)
	}
	return f
}

func (f *fixture) Add(context.Context, []v1alpha1.Host) error { return nil }

func (f *fixture) Facts() (map[string]facts.Host, facts.UnreachableHosts) {
	return maps.Clone(f.facts), nil
}

func (f *fixture) Exchange(ctx context.Context, host string, r resource.Report, result any) error {
	var found resource.Found
	value, err := f.answer(ctx, host, r)
	found.Add(r.ID(), value, err)
	if why := found.Decode(r.ID(), result); why != "" {
		return errors.New(why)
	}
	return nil
}

func (f *fixture) answer(ctx context.Context, host string, r resource.Report) (any, error) {
	if _, is := r.(survey.ClusterReport); is {
		c := f.cluster
		c.Objects = map[string]map[string]any{}
		for _, document := range strings.Split(f.objects, "---\n")[1:] {
			var u unstructured.Unstructured
			if err := unmarshalYAML([]byte(document), &u.Object); err != nil {
				return nil, err
			}
			c.Objects[kube.RefOf(&u).String()] = u.Object
		}
		return c, nil
	}

	m := hosttest.New(host, nil)
	m.SetProgram("/usr/bin/containerd", hosttest.Prints(f.defaults))
	env := m.Env(nil)
	for name, content := range f.files[host] {
		if err := env.Files.Write(name, resource.Attributes{Mode: 0o600}, strings.NewReader(content)); err != nil {
			return nil, err
		}
	}

	m.Before = func(op string) error {
		if op != "run /usr/bin/containerd config default" {
			f.t.Errorf("the survey changes %s: %s", host, op)
		}
		return nil
	}
	return kinds.Look(ctx, env, r)
}

// replaced replaces the first occurrence of old, which must exist.
func (f *fixture) replaced(text, old, replacement string) string {
	f.t.Helper()
	if !strings.Contains(text, old) {
		f.t.Fatalf("%q is not in:\n%s", old, text)
	}
	return strings.Replace(text, old, replacement, 1)
}

func (f *fixture) replace(hosts, file, old, replacement string) {
	f.t.Helper()
	for h := range strings.FieldsSeq(hosts) {
		f.files[h][file] = f.replaced(f.files[h][file], old, replacement)
	}
}

func (f *fixture) editObject(old, replacement string) {
	f.objects = f.replaced(f.objects, old, replacement)
}

// write appends to a file.
func (f *fixture) write(hosts, file, text string) {
	for h := range strings.FieldsSeq(hosts) {
		f.files[h][file] += text
	}
}

func (f *fixture) flags(hosts, program string, flags ...string) {
	f.replace(hosts, manifestPath(program), "    image:", "    - "+strings.Join(flags, "\n    - ")+"\n    image:")
}

// mount adds a read-only mount without a type to all API servers.
func (f *fixture) mount(hostPath, mountPath string) {
	f.replace(allPlanes, manifestPath(apiServer), "  volumes:\n",
		fmt.Sprintf("  volumes:\n  - {name: %q, hostPath: {path: %[1]s}}\n", hostPath))
	f.replace(allPlanes, manifestPath(apiServer), "volumeMounts:\n",
		fmt.Sprintf("volumeMounts:\n    - {name: %q, mountPath: %s, readOnly: true}\n", hostPath, mountPath))
}

func (f *fixture) setFact(key, value string) {
	for h := range strings.FieldsSeq(allPlanes) {
		f.facts[h].Kubernetes.Settings[key] = value
	}
}

// certify gives cp2's API server a certificate with a DNS name.
func (f *fixture) certify(name string) {
	f.files["cp2"][credential.PKIDir+"/apiserver.crt"], _ = resourcetest.Pair(resourcetest.NewCA(),
		pki.Request{CA: pki.Kubernetes, CommonName: apiServer, Server: true, DNSNames: []string{name},
			Algorithm: pki.ECDSAP256, Validity: resourcetest.Year}, 0)
}

func (f *fixture) encrypt() {
	f.write(allPlanes, "/srv/enc/enc.yaml", "resources:\n- providers:\n  - aescbc: {keys: [secret: "+testSecret+"]}\n")
	f.flags(allPlanes, apiServer, "--encryption-provider-config=/enc/enc.yaml")
	f.mount("/srv/enc", "/enc")
	f.setFact(facts.Encryption, "/enc/enc.yaml")
	f.setFact(facts.EncryptionProvider, "aescbc")
	f.setFact(facts.EncryptedResources, "secrets,configmaps")
	for h := range strings.FieldsSeq(allPlanes) {
		f.facts[h].Kubernetes.Shared[credential.EncryptionConfig] = "sha256:1"
	}
}

func testOptions() Options {
	return Options{First: v1alpha1.Host{Name: "cp1", Address: "10.0.0.11", SSH: v1alpha1.SSH{User: "admin"}},
		Name: "prod", File: "cluster.yaml", Versions: []string{"v1.35.12", "v1.34.4"}}
}

// imported returns the result of an import, which must not contain testSecret.
func (f *fixture) imported() *Result {
	f.t.Helper()
	r, err := Import(f.t.Context(), f, testOptions())
	noError(f.t, err)
	expect(f.t, fmt.Sprint(r), "!"+testSecret)
	return r
}

// check writes the result of an import to disk, loads it as adopt does, and returns the findings.
func (f *fixture) check(r *Result, version string) []plan.Finding {
	f.t.Helper()
	dir := f.t.TempDir()
	noError(f.t, os.Mkdir(filepath.Join(dir, AttachmentDir(r.File)), 0o700))
	for name, content := range r.Attachments {
		noError(f.t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}

	spec, err := v1alpha1.Parse(r.File, []byte(r.Content))
	noError(f.t, err)
	c, err := cluster.Load(f.t.Context(), spec, dir)
	noError(f.t, err)
	findings, err := Check(f.t.Context(), f, c, f.facts, clustertest.EverythingOf(version))
	noError(f.t, err)
	return findings
}

// describe returns the obstacles or the warnings, one per line.
func describe(findings []plan.Finding, blocks bool) string {
	var b strings.Builder
	for _, f := range findings {
		if f.Blocks() == blocks {
			fmt.Fprintf(&b, "%s: %s. %s\n", f.Host, f.Message, f.Remedy)
		}
	}
	return b.String()
}

// expect checks that text has each phrase, or lacks it if it starts with "!". All white space counts as one space.
func expect(t *testing.T, text string, phrases ...string) {
	t.Helper()
	for _, phrase := range phrases {
		bare, absent := strings.CutPrefix(phrase, "!")
		if strings.Contains(strings.Join(strings.Fields(text), " "), bare) == absent {
			t.Errorf("expected %q in:\n%s", phrase, text)
		}
	}
}
