package containerd

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// testContainerd is a fake containerd.
type testContainerd struct {
	images  map[string]*testImage
	content map[string]bool
	runs    bool // if false, the socket refuses connections
	hangs   bool
	broken  bool
	layers  map[string]string // unpacked layers, keyed by chain ID
	m       *resourcetest.RootMachine
	sent    []string // digests of the layers that were transferred
	plugins []string // errors of plugins
	// snapshotterError is the result of Damaged.
	snapshotterError error
}

type testImage struct {
	digest string
	labels []string
}

// Label sets a label, or removes it if value is empty.
func (c *testContainerd) Label(_ context.Context, _, image, label, value string) error {
	c.images[image].labels = nil
	if value != "" {
		c.images[image].labels = []string{label + "=" + value}
	}
	return nil
}

// Remove deletes images and garbage-collects unreferenced content.
func (c *testContainerd) Remove(_ context.Context, _ string, images []string) error {
	for _, name := range images {
		delete(c.images, name)
	}

	content := c.content
	layers := c.layers
	c.content = map[string]bool{}
	c.layers = map[string]string{}
	for _, i := range c.images {
		m := c.storeMetadata(i.digest)
		for _, l := range m.Layers {
			c.layers[l.Chain] = layers[l.Chain]
		}
	}
	maps.DeleteFunc(c.content, func(d string, _ bool) bool { return !content[d] })
	return nil
}

// storeMetadata stores an image's manifest and configuration.
func (c *testContainerd) storeMetadata(manifest string) resource.ImageManifest {
	m, err := readManifest(context.Background(), c.m.Env, Image{Manifest: manifest})
	if err != nil {
		panic(err)
	}
	c.content[m.Digest] = true
	c.content[m.Config.Digest.String()] = true
	return m
}

// preload adds an image that Kubewright did not load.
func (c *testContainerd) preload(i Image) {
	c.images[i.Name] = &testImage{digest: i.Manifest}
	for _, l := range c.storeMetadata(i.Manifest).Layers {
		c.layers[l.Chain] = "theirs"
	}
}

// Images lists the stored images.
func (c *testContainerd) Images(ctx context.Context, socket string) ([]resource.ContainerdImage, error) {
	switch {
	case socket != "/run/containerd/containerd.sock":
		return nil, fmt.Errorf("unexpected socket %s", socket)
	case c.hangs:
		<-ctx.Done()
		return nil, ctx.Err()
	case c.broken:
		return nil, errors.New("the database is broken")
	case !c.runs:
		return nil, fs.ErrNotExist
	}

	var all []resource.ContainerdImage
	for _, name := range slices.Sorted(maps.Keys(c.images)) {
		i := resource.ContainerdImage{Name: name, Digest: c.images[name].digest,
			Labels: map[string]string{"io.cri-containerd.image": "managed"}}
		for _, l := range c.images[name].labels {
			key, value, _ := strings.Cut(l, "=")
			i.Labels[key] = value
		}
		all = append(all, i)
	}
	return all, nil
}

func (c *testContainerd) Blob(_ context.Context, _, digest string) ([]byte, error) {
	if !c.content[digest] {
		return nil, nil
	}
	return c.m.Blobs.Content[digest], nil
}

func (c *testContainerd) Unpacked(_ context.Context, _ string, chains []string) (map[string]bool, error) {
	there := map[string]bool{}
	for _, chain := range chains {
		_, there[chain] = c.layers[chain]
	}
	return there, nil
}

func (c *testContainerd) Damaged(_ context.Context, _ string, chains []string) (map[string]bool, error) {
	damaged := map[string]bool{}
	for _, chain := range chains {
		if _, unpacked := c.layers[chain]; unpacked {
			damaged[chain] = false
		}
	}
	return damaged, c.snapshotterError
}

func (c *testContainerd) PluginErrors(context.Context, string) ([]string, error) {
	return c.plugins, nil
}

// Load stores the missing layers. It stores nothing if any of them is invalid.
func (c *testContainerd) Load(ctx context.Context, _ string, all []resource.ImageManifest,
	layer resource.LayerSource) error {
	got := maps.Clone(c.layers)
	for _, i := range all {
		if resource.DigestOf(i.Content) != i.Digest || resource.DigestOf(i.Configuration) != i.Config.Digest.String() {
			return fmt.Errorf("the manifest or configuration of %s does not match its digest", i.Name)
		}

		for _, l := range i.Layers {
			if _, there := got[l.Chain]; there {
				continue
			}

			r, err := layer(ctx, l)
			if err != nil {
				return err
			}
			b, err := io.ReadAll(r)
			if err := errors.Join(err, r.Close()); err != nil {
				return err
			}
			got[l.Chain] = string(b)
			c.sent = append(c.sent, l.Digest)
		}
	}

	c.layers = got
	for _, i := range all {
		c.storeMetadata(i.Digest)
		c.images[i.Name] = &testImage{digest: i.Digest}
		for name, value := range i.Labels {
			c.images[i.Name].labels = append(c.images[i.Name].labels, name+"="+value)
		}
		c.images["sha256:config-of-"+i.Digest] = &testImage{digest: i.Digest}
	}
	return nil
}

// newContainerd installs a running fake containerd on a machine.
func newContainerd(t *testing.T, m *resourcetest.RootMachine) *testContainerd {
	c := &testContainerd{images: map[string]*testImage{}, content: map[string]bool{}, layers: map[string]string{},
		runs: true, m: m}
	m.Containerd = c
	m.Write(t, "/run/containerd/containerd.sock", "", 0o600)
	return c
}

// imageWith builds an image from uncompressed layers with the given contents.
func imageWith(t *testing.T, m *resourcetest.RootMachine, name string, layers ...string) Image {
	t.Helper()
	var contents [][]byte
	for _, l := range layers {
		contents = append(contents, []byte(l))
	}
	return buildImage(t, m, name, imagespec.MediaTypeImageLayer, contents...)
}

// buildImage builds an image from layers of the given media type.
func buildImage(t *testing.T, m *resourcetest.RootMachine, name, mediaType string, layers ...[]byte) Image {
	t.Helper()
	add := func(mediaType string, content []byte) imagespec.Descriptor {
		return imagespec.Descriptor{MediaType: mediaType, Digest: digest.Digest(m.Blobs.Add(content)),
			Size: int64(len(content))}
	}

	encode := func(v any) []byte {
		b, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}

	manifest := imagespec.Manifest{MediaType: imagespec.MediaTypeImageManifest}
	config := imagespec.Image{Author: name}
	for _, l := range layers {
		d := add(mediaType, l)
		manifest.Layers = append(manifest.Layers, d)
		config.RootFS.DiffIDs = append(config.RootFS.DiffIDs, d.Digest)
	}
	manifest.Config = add(imagespec.MediaTypeImageConfig, encode(config))
	return Image{name, m.Blobs.Add(encode(manifest))}
}

func TestImagesComeAndGo(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	c := newContainerd(t, m)
	i := Images{Images: []Image{imageWith(t, m, "r/a:1", "shared", "of a"), imageWith(t, m, "r/b:1", "shared", "of b")}}
	theirs := imageWith(t, m, "r/theirs:1", "theirs")
	c.preload(theirs)
	if got := m.Differs(t, i); !slices.Equal(got, []string{"r/a:1: absent → present", "r/b:1: absent → present"}) {
		t.Fatalf("the diff is %q", got)
	}

	before := m.Apply(t, i)
	if len(c.sent) != 3 {
		t.Errorf("%d layers were transferred: %q", len(c.sent), c.sent)
	}
	sent := len(c.sent)
	m.Apply(t, i)
	if len(c.sent) != sent {
		t.Error("a second Apply transferred layers")
	}

	for range 2 {
		if err := i.Undo(t.Context(), m.Env, before); err != nil {
			t.Fatal(err)
		}
	}

	if names := slices.Collect(maps.Keys(c.images)); !slices.Equal(names, []string{"r/theirs:1"}) ||
		len(c.content) != 2 || len(c.layers) != 1 {
		t.Errorf("Undo left %q with %d blobs and %d layers", names, len(c.content), len(c.layers))
	}
	if tree := m.Files.Tree(t); len(tree) != 1 {
		t.Errorf("Undo left %q", tree)
	}
}

func TestImagesNoticeWhatHappensToThem(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	a := imageWith(t, m, "r/a:1", "shared", "of a")
	b := imageWith(t, m, "r/b:1", "shared", "of b")
	i := Images{Images: []Image{a, b}}
	for _, c := range []struct {
		name   string
		happen func(c *testContainerd)
		want   string
		sent   []string // layers that the repair transfers
	}{
		{"removed", func(c *testContainerd) { delete(c.images, "r/a:1") }, "r/a:1: absent → present", nil},
		{"unpinned", func(c *testContainerd) { c.images["r/b:1"].labels = nil }, "r/b:1: not pinned → pinned", nil},
		{"name points to another image", func(c *testContainerd) { c.images["r/a:1"].digest = b.Manifest },
			"r/a:1: " + resource.ShortDigest(b.Manifest) + " → " + resource.ShortDigest(a.Manifest), nil},
		{"incomplete",
			func(c *testContainerd) { delete(c.content, c.storeMetadata(a.Manifest).Config.Digest.String()) },
			"r/a:1: incomplete → complete", nil},
		{"not unpacked", func(c *testContainerd) { delete(c.layers, c.storeMetadata(b.Manifest).Layers[1].Chain) },
			"r/b:1: not unpacked → complete", []string{"of b"}},
		{"manifest missing", func(c *testContainerd) { delete(c.content, b.Manifest) },
			"r/b:1: unavailable → complete", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			m.Files.Root = t.TempDir()
			d := newContainerd(t, m)
			m.Apply(t, i)
			d.sent = nil
			c.happen(d)
			if got := m.Differs(t, i); !slices.Equal(got, []string{c.want}) {
				t.Errorf("the diff is %q, want %q", got, c.want)
			}

			m.Apply(t, i)
			var want []string
			for _, content := range c.sent {
				want = append(want, resource.DigestOf([]byte(content)))
			}

			if !slices.Equal(d.sent, want) {
				t.Errorf("the repair transferred %q, want %q", d.sent, want)
			}
		})
	}
}

// A layer is not transferred again if a binary was installed from the same blob.
func TestImagesOfAnInstalledProgram(t *testing.T) {
	program := func(m *resourcetest.RootMachine, content string) files.Program {
		blob := resourcetest.ArchiveOf(t, [2]string{"usr/local/bin/many", content})
		return files.Program{Name: "many", Path: "/usr/local/bin/many", Blob: m.Blobs.Add(blob), Size: int64(len(blob))}
	}

	for name, c := range map[string]struct {
		happen  func(m *resourcetest.RootMachine, p files.Program) error
		travels bool
	}{
		"there": {happen: func(*resourcetest.RootMachine, files.Program) error { return nil }},
		"removed": {happen: func(m *resourcetest.RootMachine, p files.Program) error { return m.Files.Remove(p.Path) },
			travels: true},
		"changed": {happen: func(m *resourcetest.RootMachine, p files.Program) error {
			return m.Files.Write(p.Path, resource.Attributes{Mode: 0o755}, strings.NewReader("elf of somebody"))
		}, travels: true},
		"other version": {happen: func(m *resourcetest.RootMachine, _ files.Program) error {
			return resource.Ensure(t.Context(), m.Env, program(m, "newer"))
		}, travels: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := resourcetest.NewRootMachine(t)
			d := newContainerd(t, m)
			p := program(m, "elf")
			blob := m.Blobs.Content[p.Blob]
			i := Images{Images: []Image{buildImage(t, m, "r/a:1", imagespec.MediaTypeImageLayerZstd, blob)}}
			m.Apply(t, p)
			if err := c.happen(m, p); err != nil {
				t.Fatal(err)
			}

			m.Blobs.Asked = nil
			m.Apply(t, i)
			if got := slices.Contains(m.Blobs.Asked, p.Blob); got != c.travels {
				t.Errorf("layer transferred: %t; want %t", got, c.travels)
			}

			for _, content := range d.layers {
				a := tar.NewReader(strings.NewReader(content))
				h, err := a.Next()
				if err != nil {
					t.Fatal(err)
				}
				b, err := io.ReadAll(a)
				if _, more := a.Next(); err != nil || h.Name != "usr/local/bin/many" || h.Mode != 0o755 ||
					string(b) != "elf" || !errors.Is(more, io.EOF) {
					t.Errorf("the layer contains %q as %s (%o): %v, then %v", b, h.Name, h.Mode, err, more)
				}
			}
		})
	}
}

func TestImagesThatAreNotNeededAnyMoreAreUnpinned(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	c := newContainerd(t, m)
	a1 := imageWith(t, m, "r/a:1", "one")
	a2 := imageWith(t, m, "r/a:2", "two")
	before := m.Apply(t, Images{Images: []Image{a1}})
	next := Images{Images: []Image{a2}}
	if got := m.Differs(t, next); len(got) != 2 ||
		got[1] != "r/a:1: pinned → not pinned (no longer needed)" {
		t.Errorf("the diff is %q", got)
	}
	m.Apply(t, next)

	if c.images["r/a:1"] == nil || c.images["r/a:1"].labels != nil {
		t.Error("the unneeded image should be kept but unpinned")
	}
	if err := next.Undo(t.Context(), m.Env, before); err != nil || len(c.images) != 0 {
		t.Errorf("Undo left %d images: %v", len(c.images), err)
	}
}

func TestImagesThatWereThereStay(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	c := newContainerd(t, m)
	a := imageWith(t, m, "r/a:1", "one")
	c.preload(a)
	i := Images{Images: []Image{a}}
	before := m.Apply(t, i)

	if len(c.sent) != 0 {
		t.Errorf("existing layers were transferred: %q", c.sent)
	}
	if err := i.Undo(t.Context(), m.Env, before); err != nil {
		t.Fatal(err)
	}
	if is := c.images["r/a:1"]; is == nil || is.labels != nil {
		t.Errorf("after Undo, the image is %v", is)
	}
}

func TestImagesWithoutContainerd(t *testing.T) {
	for _, c := range []struct {
		name string
		set  func(m *resourcetest.RootMachine, c *testContainerd)
		note bool
		err  string // expected from Observe
	}{
		{"not started yet", func(m *resourcetest.RootMachine, _ *testContainerd) {
			_ = m.Files.RemoveAll("/run/containerd")
		}, false, ""},
		{"killed", func(m *resourcetest.RootMachine, c *testContainerd) {
			c.runs = false
			_ = m.Files.Mkdir("/var/lib/containerd", resource.Attributes{Mode: 0o700})
		}, false, ""},
		{"broken", func(_ *resourcetest.RootMachine, c *testContainerd) { c.broken = true }, false,
			"listing images: the database is broken; see \"journalctl -u containerd\""},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := resourcetest.NewRootMachine(t)
			c.set(m, newContainerd(t, m))
			i := Images{Images: []Image{imageWith(t, m, "r/a:1", "one")}}
			o, err := i.Observe(t.Context(), m.Env)
			applied := i.Apply(t.Context(), m.Env, resource.Observed{})
			if c.err != "" {
				if err == nil || !strings.Contains(err.Error(), c.err) || applied == nil {
					t.Errorf("Observe returned %v, Apply %v", err, applied)
				}
				return
			}
			if err != nil || o.State != resource.Absent || (o.Note != "") != c.note || len(i.Diff(o)) != 1 {
				t.Errorf("Observe returned %+v, %v", o, err)
			}

			if _, ok := errors.AsType[resource.TransientError](applied); !ok {
				t.Errorf("Apply returned %v", applied)
			}
			if err := i.Undo(t.Context(), m.Env, o); err != nil {
				t.Errorf("Undo returned %v", err)
			}
		})
	}
}

func TestImagesOfAContainerdThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := resourcetest.NewRootMachine(t)
		newContainerd(t, m).hangs = true
		const want = "containerd at /run/containerd/containerd.sock did not list its images within 30s"
		if _, err := (Images{Images: []Image{imageWith(t, m, "r/a:1", "one")}}).Observe(t.Context(),
			m.Env); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Observe returned %v", err)
		}
	})
}

// A stopped containerd is assumed to keep its images, so they do not show up in the diff.
func TestImagesOfAStoppedContainerd(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	c := newContainerd(t, m)
	if err := m.Files.Mkdir("/var/lib/containerd", resource.Attributes{Mode: 0o700}); err != nil {
		t.Fatal(err)
	}

	i := Images{Images: []Image{imageWith(t, m, "r/a:1", "one")}}
	m.Apply(t, i)
	c.runs = false
	o, err := i.Observe(t.Context(), m.Env)
	if err != nil || o.Note == "" || len(i.Diff(o)) != 0 {
		t.Errorf("with containerd stopped: %+v, %v", o, err)
	}

	more := Images{Images: append(i.Images, imageWith(t, m, "r/b:1", "two"))}
	if o, err := more.Observe(t.Context(), m.Env); err != nil || len(more.Diff(o)) != 1 {
		t.Errorf("with an additional image: %+v, %v", o, err)
	}
	if err := m.Files.RemoveAll("/var/lib/containerd"); err != nil {
		t.Fatal(err)
	}
	if o, err := i.Observe(t.Context(), m.Env); err != nil || len(i.Diff(o)) != 1 {
		t.Errorf("without the data directory: %+v, %v", o, err)
	}
}

func TestImagesThatCannotBeSent(t *testing.T) {
	for _, c := range []struct {
		name string
		set  func(m *resourcetest.RootMachine)
		want string
	}{
		{"no manifest", func(m *resourcetest.RootMachine) { clear(m.Blobs.Content) }, "r/a:1: fetching the manifest: "},
		{"a layer is missing", func(m *resourcetest.RootMachine) {
			delete(m.Blobs.Content, resource.DigestOf([]byte("one")))
		}, "loading images: fetching blob " + resource.DigestOf([]byte("one"))},
		{"a layer is damaged", func(m *resourcetest.RootMachine) {
			m.Blobs.Damaged = []string{resource.DigestOf([]byte("one"))}
		}, resourcetest.ErrDamaged.Error()},
		{"disk full", func(m *resourcetest.RootMachine) { m.Files.Room = 5 }, "loading images needs "},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := resourcetest.NewRootMachine(t)
			d := newContainerd(t, m)
			i := Images{Images: []Image{imageWith(t, m, "r/a:1", "one", "two")}}
			c.set(m)
			if err := i.Apply(t.Context(), m.Env, resource.Observed{}); err == nil ||
				!strings.Contains(err.Error(), c.want) {
				t.Errorf("Apply returned %v, want %q", err, c.want)
			}
			if len(d.images) != 0 {
				t.Errorf("containerd has %v", d.images)
			}
		})
	}
}
