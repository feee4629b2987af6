package all_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"io"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// clusterContents holds the decoded contents of a newly created cluster: the files on control plane cp1 by path
// ("/etc/kubernetes/admin.conf"), and the API objects by name ("ConfigMap kube-system/coredns").
type clusterContents map[string]any

// kubeadmToken is the bootstrap token in testdata/kubeadm.yaml.
const kubeadmToken = "abcdef.0123456789abcdef"

// kubeadmDirs lists the directories that kubeadm writes to.
var kubeadmDirs = []string{"/etc/kubernetes", "/var/lib/kubelet"}

// release is a minor release of Kubernetes.
type release struct {
	minor string
	// images holds pairs of old and new strings that convert the image names of the default test bundle to those of
	// this Kubernetes release.
	images []string
	// kubeadmTags holds kubeadm's default tags of the images for which the bundle has another, by short name.
	kubeadmTags map[string]string
}

// releases returns the releases for which bundles exist.
func releases() []release {
	return []release{
		{"1.35", []string{"v1.37.1", "v1.35.12", "etcd:3.7.3-0", "etcd:3.6.17-0", "coredns:v1.14.6", "coredns:v1.13.1"},
			map[string]string{"etcd": "3.6.6-0"}},
		{"1.36", []string{"v1.37.1", "v1.36.4", "etcd:3.7.3-0", "etcd:3.6.16-0", "coredns:v1.14.6", "coredns:v1.14.2"},
			map[string]string{"etcd": "3.6.8-0"}},
		{"1.37", nil, map[string]string{"etcd": "3.7.0-0"}},
		{"1.38", []string{"v1.37.1", "v1.38.0-rc.0", "etcd:3.7.3-0", "etcd:3.7.4-0"},
			map[string]string{"etcd": "3.7.3-0", "coredns": "v1.15.0"}},
	}
}

// leftByKubeadm returns the output of kubeadm, as recorded by testdata/kubeadm.sh.
func leftByKubeadm(t *testing.T, r release) clusterContents {
	t.Helper()
	dir := "testdata/kubeadm-" + r.minor + "/"
	read := func(name string) []byte {
		t.Helper()
		b, err := os.ReadFile(dir + name)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}

	l := clusterContents{}
	d := decoder{authority: "CA"}
	for line := range strings.Lines(string(read("modes"))) {
		mode, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		bits, err := strconv.ParseUint(mode, 8, 32)
		if err != nil {
			t.Fatal(err)
		}
		var content []byte
		if !isKey(file) {
			content = read("host" + file)
		}
		l.addFile(t, d, file, fs.FileMode(bits), content)
	}

	for document := range strings.SplitSeq(strings.TrimPrefix(string(read("objects.yaml")), "---\n"), "\n---\n") {
		var object map[string]any
		if err := yaml.Unmarshal([]byte(document), &object); err != nil {
			t.Fatal(err)
		}
		l.addObject(t, d, object)
	}
	l.addObject(t, d, bindingFromDump(t, read("cluster-admins.dump")))
	return l
}

// addFile decodes a file from control plane cp1 and adds it to the cluster contents.
func (l clusterContents) addFile(t *testing.T, d decoder, file string, mode fs.FileMode, content []byte) {
	t.Helper()
	fields, err := d.file(file, content)
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	fields["permissions"] = mode.String()
	l[file] = fields
}

// addDirectory adds files recursively. The target of a symlink is recorded under the link's path.
func (l clusterContents) addDirectory(t *testing.T, d decoder, from resource.Files, dir string) {
	t.Helper()
	names, err := from.List(dir)
	if err != nil {
		t.Fatal(err)
	}

	behind := map[string]bool{}
	for _, name := range names {
		file := path.Join(dir, name)
		info, err := from.Stat(file)
		if err == nil && info.Type == fs.ModeSymlink {
			behind[info.Link] = true
			info, err = from.Stat(info.Link)
		}
		if err != nil {
			t.Fatal(err)
		}
		if info.Type.IsDir() {
			l.addDirectory(t, d, from, file)
			continue
		}

		content, err := from.Open(file)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(content)
		if err != nil {
			t.Fatal(err)
		}
		l.addFile(t, d, file, info.Mode, b)
	}

	for file := range behind {
		delete(l, file)
	}
}

// addObject adds an API object.
func (l clusterContents) addObject(t *testing.T, d decoder, object map[string]any) {
	t.Helper()
	fields, err := d.object(object)
	name := kube.RefOf(&unstructured.Unstructured{Object: object}).String()
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	l[name] = fields
}

// bindingFromDump decodes the ClusterRoleBinding in a request that client-go logged: protobuf bytes in the format of
// hexdump -C.
func bindingFromDump(t *testing.T, dump []byte) map[string]any {
	t.Helper()
	var b []byte
	lines := bufio.NewScanner(bytes.NewReader(dump))
	for lines.Scan() {
		line, _, _ := strings.Cut(lines.Text(), "|")
		_, line, _ = strings.Cut(line, " ")
		part, err := hex.DecodeString(strings.ReplaceAll(line, " ", ""))
		if err != nil {
			t.Fatal(err)
		}
		b = append(b, part...)
	}

	var envelope runtime.Unknown
	var binding rbacv1.ClusterRoleBinding
	if err := envelope.Unmarshal(bytes.TrimPrefix(b, []byte("k8s\x00"))); err != nil {
		t.Fatal(err)
	}
	if err := binding.Unmarshal(envelope.Raw); err != nil {
		t.Fatal(err)
	}

	binding.APIVersion = envelope.APIVersion
	binding.Kind = envelope.Kind
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&binding)
	if err != nil {
		t.Fatal(err)
	}
	return object
}

// leftByKubewright applies the steps of the same cluster to an in-memory machine and API, and returns the result. It
// includes only files in kubeadm's directories.
func leftByKubewright(t *testing.T, of release) clusterContents {
	t.Helper()
	const host = "cp1"
	steps, keys, ca := newCluster(t, of)
	machine := hosttest.New(host, nil).Env(nil)
	machine.Sign = func(ctx context.Context, of resource.ID, request []byte) ([]byte, error) {
		return keys.Sign(ctx, host, of, request)
	}
	machine.Secret = func(ctx context.Context, of resource.ID, name string) ([]byte, error) {
		secret, err := keys.Secret(ctx, host, of, name)
		if name == credential.BootstrapTokenSecret {
			secret = []byte(kubeadmToken)
		}
		return secret, err
	}

	machine.Blob = contentsOf(steps)
	served := newServed(t)
	l := clusterContents{}
	d := decoder{authority: base64.StdEncoding.EncodeToString([]byte(ca))}
	for _, s := range steps {
		for _, r := range s.Resources {
			env := machine
			switch {
			case kinds.TraitsOf(r.ID()).Scope == resource.ScopeCluster:
				r = served.retarget(t, r)
				env = served.env
			case s.Host != host || !inKubeadmDirs(r):
				continue
			}

			if r == nil {
				continue
			}
			if err := resource.Ensure(t.Context(), env, r); err != nil {
				t.Fatalf("%s: %v", r.ID(), err)
			}
		}
	}

	for _, dir := range kubeadmDirs {
		l.addDirectory(t, d, machine.Files, dir)
	}

	for _, r := range served.refs {
		o := served.api.Object(r)
		if o == nil {
			t.Fatalf("%s does not exist", r)
		}
		l.addObject(t, d, o.Object)
	}
	return l
}

// newCluster returns the steps for a new cluster on fresh machines, the keyring that serves its keys, and the
// certificate of its Kubernetes CA.
func newCluster(t *testing.T, of release) ([]plan.Step, *keyring.Keyring, string) {
	t.Helper()
	c := clustertest.RingCluster(t, "")
	keys := keyring.New(clustertest.Machines{}.Fetch)
	w := all.Input{Cluster: c, Hosts: map[string]facts.Host{}}
	for i, h := range c.Hosts {
		c.Hosts[i].InternalAddresses = []string{h.Address}
		f := clustertest.Debian(h)
		f.DNS.Servers = []string{"10.0.0.2"}
		w.Hosts[h.Name] = f
	}

	w.Keys = keys.Current(c, w.Hosts)
	b := clustertest.Everything()
	its := strings.NewReplacer(of.images...)
	b.Kubernetes = its.Replace(b.Kubernetes)
	for i, p := range b.Parts {
		b.Parts[i].Name = its.Replace(p.Name)
		b.Parts[i].KubeadmTag = of.kubeadmTags[p.ShortName()]
	}

	steps, problems := all.Standard(b)(w)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Fatalf("unexpected blockers: %q", got)
	}
	keys.Authorize(steps)
	return steps, keys, w.Keys.Certificates[pki.Kubernetes]
}

// contentsOf returns a function that opens the files in steps by digest.
func contentsOf(steps []plan.Step) func(context.Context, string) (io.ReadCloser, error) {
	contents := map[string][]byte{}
	for _, s := range steps {
		for _, r := range s.Resources {
			if f, ok := r.(files.File); ok {
				contents[f.Digest] = f.Content
			}
		}
	}
	return func(_ context.Context, digest string) (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(contents[digest])), nil
	}
}

// inKubeadmDirs reports whether a resource is a file in one of kubeadm's directories.
func inKubeadmDirs(r resource.Resource) bool {
	switch r := r.(type) {
	case files.File:
		return strings.HasPrefix(r.Path, kubeadmDirs[0]+"/") || strings.HasPrefix(r.Path, kubeadmDirs[1]+"/")
	case credential.CA, credential.SharedFile, credential.Certificate, credential.Kubeconfig,
		credential.KubeletIdentity:
		return true
	}
	return false
}
