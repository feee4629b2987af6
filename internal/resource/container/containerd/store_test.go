package containerd

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const (
	testRoot = "/var/lib/containerd"
	metaDB   = "/" + container.MetadataPlugin + "/meta.db"
)

// storeFixture is a host whose containerd has loaded one image.
type storeFixture struct {
	*resourcetest.RootMachine
	host       *hosttest.Machine
	containerd *testContainerd
	rebuilt    StoreRebuilt
}

func newStoreFixture(t *testing.T) storeFixture {
	m := resourcetest.NewRootMachine(t)
	host := hosttest.New("m1", nil)
	env := host.Env(nil)
	m.Systemd = env.Systemd
	m.Kernel = env.Kernel
	m.Exec = env.Exec
	m.CRI = env.CRI
	host.SetRuntime(&hosttest.Runtime{})
	for _, unit := range []string{"kubelet.service", "containerd.service", "kubepods.slice"} {
		host.DeclareUnit(unit, true, true)
	}

	f := storeFixture{m, host, newContainerd(t, m), StoreRebuilt{
		Images: Images{Images: []Image{imageWith(t, m, "r/a:1", "one")}},
		Pods: container.Pods{Kubelet: "kubelet.service", Runtime: "containerd.service", Slice: "kubepods.slice",
			Namespaces: "/run/netns/cni-"}}}
	m.Apply(t, f.rebuilt.Images)
	for digest := range f.containerd.content {
		m.Write(t, f.rebuilt.Images.blobPath(digest), string(m.Blobs.Content[digest]), 0o644)
	}
	m.Write(t, testRoot+metaDB, "\xed\xda\x0c\xed", 0o644)
	return f
}

func (f storeFixture) failPlugin(why string) {
	f.containerd.broken = true
	f.containerd.plugins = []string{container.MetadataPlugin + ": " + why}
}

// restartBesideSandbox restarts containerd while the sandbox "c0ffee" runs. containerd then lists the known sandboxes.
func (f storeFixture) restartBesideSandbox(t *testing.T, known ...*cri.PodSandbox) {
	f.Write(t, tasksDir+"/k8s.io/c0ffee/config.json", `{"io.kubernetes.cri.container-type":"sandbox"}`, 0o644)
	f.Write(t, "/proc/7/cgroup", "0::/kubepods.slice/cri-containerd-c0ffee.scope", 0o644)
	f.host.SetRuntime(&hosttest.Runtime{Pods: known})
	f.host.SetClock(time.Minute)
	f.host.DeclareUnit("containerd.service", true, true)
}

func TestStoreEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		damage func(storeFixture)
		want   string
	}{
		"healthy": {func(storeFixture) {}, ""},
		"stopped": {func(f storeFixture) { f.containerd.runs = false }, ""},
		"locked":  {func(f storeFixture) { f.failPlugin("timeout") }, ""},
		"full":    {func(f storeFixture) { f.failPlugin("write meta.db: no space left on device") }, ""},
		"unmounted": {func(f storeFixture) {
			f.containerd.runs = false
			_ = f.Files.Clear(testRoot)
		}, ""},
		"meta.db": {func(f storeFixture) { f.failPlugin("invalid database") }, "bolt: invalid database"},
		"metadata.db": {func(f storeFixture) {
			f.containerd.snapshotterError = errors.New("failed to open database file: checksum error")
		}, "checksum error"},
		"metadata.db was emptied": {func(f storeFixture) {
			f.containerd.snapshotterError = fmt.Errorf("%w: bucket does not exist", errLostSnapshot)
		}, "has lost a snapshot"},
		"stopped, without a header": {func(f storeFixture) {
			f.containerd.runs = false
			f.Write(t, testRoot+metaDB, "\x00\x00\x00\x00", 0o644)
		}, "has no database header"},
		"stopped, with an empty meta.db": {func(f storeFixture) {
			f.containerd.runs = false
			f.Write(t, testRoot+metaDB, "", 0o644)
			f.Write(t, testRoot+"/"+snapshotDatabase, "\xed\xda\x0c\xed", 0o644)
		}, "is missing or empty"},
		"started with a new meta.db": {func(f storeFixture) {
			clear(f.containerd.images)
			f.restartBesideSandbox(t)
		}, "has forgotten Pods"},
		"a leaked sandbox": {func(f storeFixture) { f.restartBesideSandbox(t) }, ""},
		"deleted images": {func(f storeFixture) {
			clear(f.containerd.images)
			f.restartBesideSandbox(t, &cri.PodSandbox{Id: "c0ffee"})
		}, ""},
		"deleted images and a dead sandbox": {func(f storeFixture) {
			clear(f.containerd.images)
			f.restartBesideSandbox(t)
			f.Write(t, "/proc/7/cgroup", "0::/", 0o644)
		}, ""},
	} {
		f := newStoreFixture(t)
		c.damage(f)
		got := InspectStore(t.Context(), f.Env, testRoot)
		if !strings.Contains(got.Damage, c.want) || (got.Damage == "") != (c.want == "") || got.CorruptImages != nil {
			t.Errorf("%s: got %+v; want %q", name, got, c.want)
		}
	}
}

func TestRebuildNeedsConsentAndRoom(t *testing.T) {
	for want, prepare := range map[string]func(storeFixture){
		"not in the bundle": func(f storeFixture) { f.Write(t, f.rebuilt.Images.blobPath("sha256:user"), "", 0o644) },
		"namespace moby":    func(f storeFixture) { f.Write(t, tasksDir+"/moby/c/log", "", 0o644) },
		"disk space":        func(f storeFixture) { f.Files.Room = 0 },
	} {
		f := newStoreFixture(t)
		f.failPlugin("invalid database")
		prepare(f)
		f.host.Before = func(op string) error { t.Errorf("%s: unexpected operation %s", want, op); return nil }
		if err := resource.Ensure(t.Context(), f.Env, f.rebuilt); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want an error with %q", err, want)
		}
	}
}

// The first attempt fails after it has stopped containerd, which removes the evidence.
func TestRebuildResumes(t *testing.T) {
	f := newStoreFixture(t)
	f.failPlugin("invalid database")
	f.host.SetMounts("/run/netns/cni-1", "/run/netns/other")
	f.host.Before = func(op string) error {
		if strings.HasPrefix(op, "unmount") {
			f.containerd.runs = false
			f.containerd.broken = false
			return errors.New("interrupted")
		}
		return nil
	}

	if err := resource.Ensure(t.Context(), f.Env, f.rebuilt); err == nil {
		t.Fatal("the first attempt succeeded")
	}

	var ops []string
	var fresh *testContainerd
	f.host.Before = func(op string) error {
		ops = append(ops, op)
		if op == "start containerd.service" {
			fresh = newContainerd(t, f.RootMachine)
		}
		if op == "start kubelet.service" && fresh.images["r/a:1"] == nil {
			t.Error("the kubelet starts before the images are loaded")
		}
		return nil
	}

	f.Apply(t, f.rebuilt)
	want := []string{"stop kubelet.service", "remove control group kubepods.slice",
		"run systemctl kill --signal=SIGKILL containerd.service", "stop containerd.service",
		"unmount /run/netns/cni-1", "start containerd.service", "start kubelet.service"}
	left, _ := f.Files.List(testRoot)
	if _, err := f.Files.Stat(testRoot + "/kubewright-corrupt-1" + metaDB); err != nil || len(left) != 1 ||
		!slices.Equal(ops, want) {
		t.Errorf("the old database: %v; the root holds %q; operations: %q", err, left, ops)
	}
}

func TestRebuildFreesOnlyTheLeasesOfStoppedPods(t *testing.T) {
	f := newStoreFixture(t)
	f.failPlugin("invalid database")
	for sandbox, namespace := range map[string]string{"pod": "/var/run/netns/cni-1", "nerdctl": "/proc/9/ns/net"} {
		f.Write(t, "/var/lib/cni/results/cbr0-"+sandbox+"-eth0",
			fmt.Sprintf(`{"containerId":%q,"networkName":"cbr0","netns":%q}`, sandbox, namespace), 0o600)
	}

	dir := container.LeaseDir("cbr0")
	for name, text := range map[string]string{"10.244.1.2": "pod\r\neth0", "fd00::2": "pod\r\neth0",
		"10.244.1.3": "nerdctl\r\neth0", "10.244.1.4": "unknown\r\neth0", "lock": ""} {
		f.Write(t, dir+"/"+name, text, 0o600)
	}

	f.host.Before = func(op string) error {
		if op == "start containerd.service" {
			newContainerd(t, f.RootMachine)
		}
		return nil
	}

	f.Apply(t, f.rebuilt)
	left, err := f.Files.List(dir)
	slices.Sort(left)
	if want := []string{"10.244.1.3", "10.244.1.4", "lock"}; err != nil || !slices.Equal(left, want) {
		t.Errorf("the remaining files are %q, %v; want %q", left, err, want)
	}
}

func TestCorruptImagesAreNamed(t *testing.T) {
	f := newStoreFixture(t)
	clear(f.containerd.content)
	if got := InspectStore(t.Context(), f.Env, testRoot); got.Damage != "" ||
		!slices.Equal(got.CorruptImages, []string{"r/a:1"}) {
		t.Errorf("InspectStore() without content = %+v; want no damage, and r/a:1 as the only corrupt image", got)
	}
}
