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

// TestOtherControlGroups runs the tests of machines on a computer whose control groups are of the other version: a
// virtual machine with Debian's kernel, which also has its parts as modules, and systemd as its own first process.
func TestOtherControlGroups(t *testing.T) {
	// The root file system would take long to build there.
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
	// What depends on control groups and on the kernel. The rest takes long where each instruction is emulated.
	tests := "-test.short -test.run " +
		"'^TestMachines$/^(list|fresh_servers|limits|the_kernel_outside_is_out_of_reach)$|^TestKilledSupervisor$'"
	if *vmAll {
		// Not TestKilledBuild, which needs package sources, and not this one.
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

// otherCgroups is the version of control groups that this computer does not have, as vm-run.sh takes it.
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

// testInVM puts these tests beside the kubewright in a directory, and runs a command there in a virtual machine, by
// which a test has to pass.
func testInVM(t *testing.T, dir, command, test string) {
	t.Helper()
	must(t, "env", "CGO_ENABLED=0", "go", "test", "-c", "-trimpath", "-tags", "ownkernel", "-o",
		filepath.Join(dir, "e2e.test"), ".")
	version := otherCgroups(t)
	vm := exec.CommandContext(t.Context(), "./vm-run.sh", dir, "export KUBEWRIGHT=/work-in/kubewright; "+command)
	vm.Env = append(os.Environ(), "VM_CGROUP="+version, "VM_TIMEOUT=2400")
	var said strings.Builder
	vm.Stdout = io.MultiWriter(&said, t.Output()) // as it comes, or a timeout would leave nothing to read
	vm.Stderr = vm.Stdout
	if err := vm.Run(); err != nil || !strings.Contains(said.String(), "--- PASS: "+test+" ") {
		t.Errorf("%s did not pass with control groups %s: %v", test, version, err)
	}
}

// smallBundle makes a store of the newest bundle without most of its images: loading them would take minutes where each
// instruction is emulated.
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
