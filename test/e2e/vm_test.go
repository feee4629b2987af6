package e2e

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/bundle"
)

// TestOtherControlGroups runs the machine tests with the cgroup version that this computer does not use. It uses a
// virtual machine, which also covers Debian's modular kernel and systemd as the container host's init.
func TestOtherControlGroups(t *testing.T) {
	// Build the root file system here, because that is slow in the virtual machine.
	f := newFixture(t, "vm")
	f.machines(t, "up", "--count", "1", "--memory", "1G")
	f.machines(t, "down", "--all")
	dir := t.TempDir()
	must(t, "cp", kubewright, filepath.Join(dir, "kubewright"))
	rootfs, err := filepath.Glob("/var/cache/kubewright/rootfs-*-*")
	if err != nil || len(rootfs) == 0 {
		t.Fatalf("no root file system in the cache: %v", err)
	}
	must(t, "cp", append([]string{"--archive", "--target-directory=" + dir}, rootfs...)...)

	// Run only the tests that depend on cgroups and the kernel. The rest is slow under emulation.
	tests := "-test.short -test.run " +
		"'^TestMachines$/^(list|fresh_servers|limits|the_kernel_outside_is_out_of_reach)$|^TestKilledSupervisor$'"
	if *vmAll {
		// Exclude TestKilledBuild, which needs package sources, and this test.
		tests = "-test.run '^(TestMachines|TestNoPacketReachesUplink|TestTwoSets|TestDiskIsFull|TestKilled|TestKilledSupervisor|TestRefusals)$'"
	}
	testInVM(t, dir, "mkdir -p /var/cache/kubewright && mv /work-in/rootfs-* /var/cache/kubewright/ && "+
		"./e2e.test -test.v -test.failfast "+tests, "TestMachines")
}

// TestVirtualHost runs TestOwnKernel in a virtual machine.
func TestVirtualHost(t *testing.T) { testHostInVM(t, "TestOwnKernel") }

// TestVirtualSELinux runs TestOwnSELinux in a virtual machine with Debian 13's SELinux policy.
func TestVirtualSELinux(t *testing.T) {
	testHostInVM(t, "TestOwnSELinux", "VM_SELINUX=1", "VM_CGROUP=v2")
}

// testHostInVM runs a test that prepares the virtual machine as a host. env is passed to vm-run.sh.
func testHostInVM(t *testing.T, test string, env ...string) {
	t.Helper()
	dir := t.TempDir()
	smallBundle(t, filepath.Join(dir, "data", "kubewright", "bundles"))
	must(t, "cp", operator{}.hostsOnly(t).program, filepath.Join(dir, "kubewright"))
	testInVM(t, dir, "XDG_DATA_HOME=/work-in/data ./e2e.test -test.v -test.run '^"+test+"$'", test, env...)
}

// TestVirtualIPIP runs TestOwnIPIP in a virtual machine, whose kernel has IPIP, with the files of the image
// calico/node.
func TestVirtualIPIP(t *testing.T) {
	s, err := bundle.Open(store(t))
	if err != nil {
		t.Fatal(err)
	}
	all, err := s.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	for _, b := range all {
		image, found := b.Image("calico/node")
		if !found {
			continue
		}
		dir := t.TempDir()
		for _, layer := range image.Blobs {
			extractLayer(t, s.BlobPath(layer.Digest), filepath.Join(dir, "calico-node"))
		}
		testInVM(t, dir, "./e2e.test -test.v -test.run '^TestOwnIPIP$'", "TestOwnIPIP")
		return
	}

	t.Fatal("no bundle contains Calico: make bundles WITH=calico")
}

// extractLayer extracts a zstd-compressed image layer into dir.
func extractLayer(t *testing.T, blob, dir string) {
	t.Helper()
	compressed, err := os.ReadFile(blob)
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zstd.NewReader(bytes.NewReader(compressed))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()

	must(t, "mkdir", "-p", dir)
	tar := exec.CommandContext(t.Context(), "tar", "--extract", "--keep-directory-symlink", "--directory", dir)
	tar.Stdin = archive
	if out, err := tar.CombinedOutput(); err != nil {
		t.Fatalf("extracting %s: %v\n%s", blob, err, out)
	}
}

// otherCgroups returns the cgroup version that this computer does not use, as a value for VM_CGROUP.
func otherCgroups(t *testing.T) string {
	t.Helper()
	var fsinfo unix.Statfs_t
	if err := unix.Statfs("/sys/fs/cgroup", &fsinfo); err != nil {
		t.Fatal(err)
	}
	if fsinfo.Type == unix.CGROUP2_SUPER_MAGIC {
		return "v1"
	}
	return "v2"
}

// testInVM builds these tests into dir, next to kubewright, and runs a command there in a virtual machine. The named
// test must pass. env overrides the settings of vm-run.sh.
func testInVM(t *testing.T, dir, command, test string, env ...string) {
	t.Helper()
	must(t, "env", "CGO_ENABLED=0", "go", "test", "-c", "-trimpath", noDWARF, "-tags", "ownkernel", "-o",
		filepath.Join(dir, "e2e.test"), ".")
	env = append([]string{"VM_CGROUP=" + otherCgroups(t), "VM_TIMEOUT=2400"}, env...)
	vm := exec.CommandContext(t.Context(), "./vm-run.sh", dir, "export KUBEWRIGHT=/work-in/kubewright; "+command)
	vm.Env = append(os.Environ(), env...)
	var said strings.Builder
	vm.Stdout = io.MultiWriter(&said, t.Output()) // stream the output, or a timeout would leave nothing to read
	vm.Stderr = vm.Stdout
	if err := vm.Run(); err != nil || !strings.Contains(said.String(), "--- PASS: "+test+" ") {
		t.Errorf("%s did not pass with %s: %v", test, env, err)
	}
}

// smallBundle creates a store with the newest bundle, minus most of its images, which would take minutes to load under
// emulation.
func smallBundle(t *testing.T, dir string) {
	t.Helper()
	must(t, "mkdir", "-p", filepath.Dir(dir))
	must(t, "cp", "--archive", store(t), dir)
	s, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	all, err := s.List(t.Context())
	if err != nil || len(all) == 0 {
		t.Fatalf("%d bundles, %v", len(all), err)
	}

	for _, b := range all[1:] {
		must(t, kubewright, "bundle", "prune", b.Kubernetes, "--yes", "--store", dir)
	}

	digest, err := v1.NewHash(all[0].Digest)
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(s.BlobPath(digest))
	if err != nil {
		t.Fatal(err)
	}
	index, err := v1.ParseIndexManifest(bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}

	parts := all[0].Parts // in the order of the manifests
	var kept []v1.Descriptor
	for i, m := range index.Manifests {
		if name := parts[i].Name; parts[i].Kind != bundle.Image || strings.Contains(name, "/pause:") ||
			strings.Contains(name, "/etcd:") || strings.Contains(name, "/"+bundle.HostImagePrefix) {
			kept = append(kept, m)
		}
	}

	index.Manifests = kept
	if content, err = json.Marshal(index); err != nil {
		t.Fatal(err)
	}
	release, err := s.Add(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer release()

	small, size, err := s.Put(bytes.NewReader(content))
	if err == nil {
		_, err = s.Publish(t.Context(), v1.Descriptor{Digest: small, Size: size})
	}
	if err != nil {
		t.Fatal(err)
	}
}
