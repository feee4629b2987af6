package e2e

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/kubewright/kubewright/internal/operation/loadimage"
)

// TestLoadImage loads image archives onto a control plane with containerd and a worker with Docker.
func TestLoadImage(t *testing.T) {
	o := newSmall(t, "loadimage").operator
	file := strings.Replace(o.fileOf(t, "m1", "m2"), "{name: m2,", "{name: m2, runtime: {name: docker},", 1)
	o.writeFile(t, "cluster.yaml", file)
	o.must(t, "apply", "--yes")

	archive := filepath.Join(o.dir, "testserver.tar")
	saved := must(t, buildProgram(t, "../testserver"), "image")
	o.write(t, archive, saved)

	t.Run("bad archives", func(t *testing.T) {
		truncated := filepath.Join(o.dir, "truncated.tar")
		o.write(t, truncated, saved[:len(saved)/2])
		pause := o.on(t, "m1", "ctr --namespace k8s.io images list --quiet | grep -m 1 /pause:")
		for path, want := range map[string]string{
			truncated: "truncated or damaged",
			variantOf(t, archive, testImage, "s390x"): "for linux/s390x, but not for",
			variantOf(t, archive, pause, ""):          "never replaced",
		} {
			if r := o.run(t, "node", "load-image", path); r.code != 1 || !mentionsAll(r, want) {
				t.Errorf("exit code %d; want 1 and %q:\n%s%s", r.code, want, r.stdout, r.stderr)
			}
		}
	})

	t.Run("one node, then all", func(t *testing.T) {
		mentions(t, o.must(t, "node", "load-image", archive, "m2"), testImage, "m2 (1 host): loaded")
		o.on(t, "m1", "! crictl inspecti -q "+testImage+" 2>&1")

		r := o.run(t, "node", "load-image", archive, "--output", "json")
		var got loadimage.Result
		want := loadimage.Result{Images: []string{testImage}, Groups: []loadimage.Group{
			{Hosts: []string{"m1"}, Outcome: loadimage.Outcome{Status: loadimage.Loaded}},
			{Hosts: []string{"m2"}, Outcome: loadimage.Outcome{Status: loadimage.Unchanged}}}}
		err := json.Unmarshal([]byte(r.stdout), &got)
		slices.SortFunc(got.Groups, func(a, b loadimage.Group) int { return slices.Compare(a.Hosts, b.Hosts) })
		if err != nil || r.code != 0 || !reflect.DeepEqual(got, want) {
			t.Errorf("exit code %d, %v; want %+v:\n%s%s", r.code, err, want, r.stdout, r.stderr)
		}
		o.startsWithoutPull(t, "first", testImage)
	})

	// Docker lists this name without its registry.
	const shortName = "app:2"
	t.Run("docker save", func(t *testing.T) {
		encoded := o.on(t, "m2", "docker tag "+testImage+" "+shortName+" && docker save "+shortName+
			" | gzip -1 | base64 -w 0 && docker rmi "+shortName+" >/dev/null")
		compressed, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(o.dir, "app.tar.gz")
		o.write(t, path, string(compressed))
		mentions(t, o.must(t, "node", "load-image", path), "docker.io/library/"+shortName, "(2 hosts): loaded")
	})

	t.Run("after an apply", func(t *testing.T) {
		o.nothing(t, "after the loads")
		o.writeFile(t, "cluster.yaml", file+"kubelet: {maxPods: 100}\n")
		o.must(t, "apply", "--yes")
		mentions(t, o.must(t, "node", "load-image", archive), "(2 hosts): unchanged")
		o.startsWithoutPull(t, "second", shortName)
		mentions(t, o.must(t, "history"), "node load-image testserver.tar m2")
	})
}

// startsWithoutPull checks that a Pod with imagePullPolicy Never starts from an image on both nodes.
func (o operator) startsWithoutPull(t *testing.T, label, image string) {
	t.Helper()
	for _, node := range []string{"m1", "m2"} {
		o.kube(t, "run "+label+"-"+node+" -l load="+label+" --image="+image+" --image-pull-policy=Never "+
			`--overrides='{"spec": {"nodeName": "`+node+`"}}' -- serve 8080`)
	}
	o.kube(t, "wait pod -l load="+label+" --for=condition=Ready --timeout=2m || ! "+kubectl+"events")
}

// variantOf returns the path of an archive that has the image of another under a name, and optionally claims another
// architecture.
func variantOf(t *testing.T, archive, imageName, architecture string) string {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	image, err := tarball.ImageFromPath(archive, nil)
	check(err)
	config, err := image.ConfigFile()
	check(err)
	config.Architecture = cmp.Or(architecture, config.Architecture)
	image, err = mutate.ConfigFile(image, config)
	check(err)
	tag, err := name.NewTag(imageName)
	check(err)

	path := filepath.Join(t.TempDir(), "variant.tar")
	check(tarball.WriteToFile(path, tag, image))
	return path
}
