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
		tests = "-test.run '^(TestMachines|TestNothingLeaves|TestTwoSets|TestDiskIsFull|TestKilled|TestKilledSupervisor|TestRefusals)$'"
	}
	testInVM(t, dir, "mkdir -p /var/cache/kubewright && mv /work-in/rootfs-* /var/cache/kubewright/ && "+
		"./e2e.test -test.v -test.failfast "+tests, "TestMachines")
}

// TestVirtualHost runs TestOwnKernel in a virtual machine.
func TestVirtualHost(t *testing.T) {
	dir := t.TempDir()
	smallBundle(t, filepath.Join(dir, "data", "kubewright", "bundles"))
	must(t, "cp", operator{}.hostsOnly(t).program, filepath.Join(dir, "kubewright"))
	testInVM(t, dir, "XDG_DATA_HOME=/work-in/data ./e2e.test -test.v -test.run '^TestOwnKernel$'", "TestOwnKernel")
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
// test must pass.
func testInVM(t *testing.T, dir, command, test string) {
	t.Helper()
	must(t, "env", "CGO_ENABLED=0", "go", "test", "-c", "-trimpath", "-tags", "ownkernel", "-o",
		filepath.Join(dir, "e2e.test"), ".")
	version := otherCgroups(t)
	vm := exec.CommandContext(t.Context(), "./vm-run.sh", dir, "export KUBEWRIGHT=/work-in/kubewright; "+command)
	vm.Env = append(os.Environ(), "VM_CGROUP="+version, "VM_TIMEOUT=2400")
	var said strings.Builder
	vm.Stdout = io.MultiWriter(&said, t.Output()) // stream the output, or a timeout would leave nothing to read
	vm.Stderr = vm.Stdout
	if err := vm.Run(); err != nil || !strings.Contains(said.String(), "--- PASS: "+test+" ") {
		t.Errorf("%s did not pass with cgroup %s: %v", test, version, err)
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
