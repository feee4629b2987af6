package staticpod_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func podManifest(name, namespace string) string {
	return "apiVersion: v1\nkind: Pod\nmetadata: {name: " + name + ", namespace: " + namespace +
		"}\nspec: {containers: [{name: c, image: i}]}\n"
}

// TestManifestCopies checks that exactly the files that define the same Pod are moved away, whatever their names.
func TestManifestCopies(t *testing.T) {
	const dir = "/etc/kubernetes/manifests"
	own := podManifest("kube-scheduler", "kube-system")
	files := map[string]string{
		"kube-scheduler.yaml": own, "kube-scheduler.yaml.bak": own, "kube-scheduler.yaml~": own,
		"a.json": `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"kube-scheduler",` +
			`"namespace":"kube-system"},"spec":{"containers":[{"name":"c","image":"i"}]}}`,
		".kube-scheduler.yaml.swp": own, "kube-scheduler.yaml.swp": "b0VIM\x00\x01",
		"mine.yaml": podManifest("mine", "kube-system"), "other.yaml": podManifest("kube-scheduler", "default"),
		"etcd.yaml": podManifest("etcd", "kube-system"),
	}

	m := hosttest.New("m", nil)
	env := m.Env(nil)
	for name, text := range files {
		resourcetest.Write(dir+"/"+name, text)(t, m, env)
	}

	if err := env.Files.Mkdir(dir+"/kept", resource.Attributes{Mode: 0o700}); err != nil {
		t.Fatal(err)
	}
	r := staticpod.ManifestCopies{Manifest: dir + "/kube-scheduler.yaml"}
	o, err := r.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}

	var says []string
	for _, c := range r.Diff(o) {
		says = append(says, c.What)
		if !c.Disturbs || !strings.Contains(c.Why, "duplicate manifest of kube-scheduler") {
			t.Errorf("Diff returned %+v; want a disruptive change that names the duplicate manifest", c)
		}
	}

	copies := []string{"a.json", "kube-scheduler.yaml.bak", "kube-scheduler.yaml~"}
	if !slices.Equal(says, copies) {
		t.Errorf("Diff names the files %q; want %q", says, copies)
	}
	if err := resource.Ensure(t.Context(), env, r); err != nil {
		t.Fatal(err)
	}

	if o, err := r.Observe(t.Context(), env); err != nil || len(r.Diff(o)) > 0 {
		t.Errorf("afterwards the diff is %v, %v", r.Diff(o), err)
	}
	left, err := env.Files.List(dir)
	want := []string{".kube-scheduler.yaml.swp", "etcd.yaml", "kept", "kube-scheduler.yaml", "kube-scheduler.yaml.swp",
		"mine.yaml", "other.yaml"}
	if err != nil || !slices.Equal(left, want) {
		t.Errorf("got entries %q, %v", left, err)
	}

	beside, err := env.Files.List("/etc/kubernetes")
	if err != nil || len(beside) != 2 || !strings.HasPrefix(beside[1], "manifests.aside-") {
		t.Fatalf("got entries %q, %v", beside, err)
	}
	if kept, err := env.Files.List("/etc/kubernetes/" + beside[1]); err != nil || !slices.Equal(kept, copies) {
		t.Errorf("moved files: %q, %v", kept, err)
	}
}

// Without copies nothing is written, because rewriting a manifest makes the kubelet resync the Pod.
func TestNoManifestCopies(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	resourcetest.Write("/etc/kubernetes/manifests/etcd.yaml", podManifest("etcd", "kube-system"))(t, m, env)
	m.Before = func(op string) error {
		t.Errorf("unexpected operation %q", op)
		return nil
	}
	r := staticpod.ManifestCopies{Manifest: "/etc/kubernetes/manifests/etcd.yaml"}
	if err := resource.Ensure(t.Context(), env, r); err != nil {
		t.Error(err)
	}
}
