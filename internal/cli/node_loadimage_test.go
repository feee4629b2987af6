package cli

import (
	"context"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const (
	crioRoot   = "/var/lib/crio"
	pauseImage = "r.test/pause:1"
)

// fakeCRIO is a host's CRI-O and its import program.
type fakeCRIO struct {
	resource.CRI
	env       *resource.Env
	manifests map[string]string // by image name
	failure   string
}

// installCRIO gives a host a CRI-O with the pause image, and returns the step that records that image.
func installCRIO(t *testing.T, c *memoryCluster, host string) (*fakeCRIO, plan.Step) {
	t.Helper()
	f := &fakeCRIO{CRI: c.env.CRI, env: c.env, manifests: map[string]string{pauseImage: "m"}}
	if err := f.writeList(); err != nil {
		t.Fatal(err)
	}
	c.env.CRI = f
	c.env.Exec = f
	c.arch = "amd64"
	c.addFacts = func(h *facts.Host) {
		h.Hostname = host
		h.Identity.Machine = "machine of " + host
		h.Kubernetes.Runtime = v1alpha1.CRIO
		h.Kubernetes.RuntimeRoot = crioRoot
	}
	return f, plan.Step{StepID: plan.StepID{Host: host, Name: "images"}, Resources: []resource.Resource{
		files.NewFile("/etc/example", ""), // only a step with a change is recorded
		crio.Images{Root: crioRoot, Images: []containerd.Image{{Name: pauseImage, Manifest: "m"}}}}}
}

func (f *fakeCRIO) Images(context.Context) ([]string, error) {
	return slices.Collect(maps.Keys(f.manifests)), nil
}

func (f *fakeCRIO) Run(_ context.Context, c resource.Command) (resource.Output, error) {
	if f.failure != "" || path.Base(c.Name) != "crio-import" {
		return resource.Output{Code: 1, Stderr: f.failure}, nil
	}
	manifest, err := resource.ReadFile(f.env, strings.TrimPrefix(c.Args[0], "dir:")+"/manifest.json")
	if err != nil {
		return resource.Output{}, err
	}
	f.manifests[c.Args[1]] = resource.DigestOf(manifest)
	return resource.Output{}, f.writeList()
}

func (f *fakeCRIO) writeList() error {
	var list []any
	for image, manifest := range f.manifests {
		list = append(list,
			map[string]any{"names": []string{image}, "big-data-digests": map[string]string{"manifest": manifest}})
	}
	content, _ := json.Marshal(list)
	return f.env.Files.Write(crioRoot+"/overlay-images/images.json", resource.Attributes{Mode: 0o600},
		strings.NewReader(string(content)))
}

func writeImageArchive(t *testing.T, file string, names ...string) {
	t.Helper()
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: "amd64"})
	if err == nil {
		image, err = mutate.AppendLayers(image, static.NewLayer([]byte("files"), types.DockerUncompressedLayer))
	}
	if err != nil {
		t.Fatal(err)
	}
	images := map[name.Reference]v1.Image{}
	for _, n := range names {
		tag, err := name.NewTag(n)
		if err != nil {
			t.Fatal(err)
		}
		images[tag] = image
	}
	if err := tarball.MultiRefWriteToFile(file, images); err != nil {
		t.Fatal(err)
	}
}

func TestLoadImageReportsEachHost(t *testing.T) {
	c := newMemoryCluster(t)
	worker := newMemoryCluster(t)
	c.route("w1", worker)
	c.editFile(t, "}]", "}, {name: w1, address: 192.0.2.21, roles: [worker]}]")
	controlPlaneCRIO, controlPlaneStep := installCRIO(t, c, "c1")
	workerCRIO, workerStep := installCRIO(t, worker, "w1")
	c.steps = []plan.Step{controlPlaneStep, workerStep}
	c.mustRun(t, "apply --yes")
	writeImageArchive(t, "app.tar", "r.test/app:1", pauseImage)
	writeImageArchive(t, "pause.tar", pauseImage)

	expect := func(args string, wantCode int, wants ...string) {
		t.Helper()
		out, code := c.run("node load-image " + args)
		if code != wantCode || slices.ContainsFunc(wants, func(w string) bool { return !strings.Contains(out, w) }) {
			t.Errorf("node load-image %s exits with %d and prints\n%s\nwant %d and %q", args, code, out, wantCode,
				wants)
		}
	}
	expect("missing.tar", exitUsage, "missing.tar")
	expect("app.tar w9", exitUsage, `"w9" matches no host`)
	expect(clusterFile, exitFailed, "not an image archive")
	expect("pause.tar", exitFailed, "never replaced")

	controlPlaneCRIO.failure = "the storage is locked"
	expect("app.tar", exitFailed, "w1 (1 host): loaded\nc1 (1 host): failed\n",
		"the storage is locked\n\nSucceeded on 1",
		pauseImage+": skipped")
	controlPlaneCRIO.failure = ""
	expect("app.tar control-plane", 0, "c1 (1 host): loaded\n\nSucceeded on 1 of 1 host.")
	c.mustRun(t, "apply --yes")
	expect("app.tar --output json", 0, `"status": "unchanged"`)
	if got := workerCRIO.manifests[pauseImage]; got != "m" {
		t.Errorf("the pause image became %s", got)
	}

	c.route("w1", nil)
	writeImageArchive(t, "next.tar", "r.test/app:2")
	expect("next.tar", exitFailed, "c1 (1 host): loaded\nw1 (1 host): unreachable\n  no route to host")

	const want = "0 maintenance failed: node load-image app.tar\n" +
		"0 maintenance succeeded: node load-image app.tar control-plane\n" +
		"0 maintenance failed: node load-image next.tar\n"
	if got := c.timeline(t, "--kind maintenance"); got != want {
		t.Errorf("history lists\n%swant\n%s", got, want)
	}
}
