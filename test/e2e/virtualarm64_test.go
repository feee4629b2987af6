package e2e

import (
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestArm64Boots builds the image of the emulated arm64 machine, and checks that the machine can serve as a host. It
// needs no bundle, so it shows quickly whether TestArm64Worker can run here.
func TestArm64Boots(t *testing.T) {
	_, o := newHosts(t, "armboot", 1)
	vm := o.startArm64(t, "")
	vm.checkFacts(t, []fact{
		{"architecture", "uname -m", "aarch64"},
		{"failed units", "systemctl --failed --plain --no-legend", ""},
		{"D-Bus", "busctl call org.freedesktop.systemd1 / org.freedesktop.DBus.Peer Ping && echo answers", "answers"},
		{"cgroup controllers", "grep -owE 'cpu|memory|pids' cgroup.controllers", "cpu memory pids"},
		{"modules", "modprobe -a overlay br_netfilter vxlan veth nf_tables nf_conntrack && echo loaded", "loaded"},
		{"the amd64 machine", "head -c 4 </dev/tcp/" + o.address(t, "m1") + "/22", "SSH-"},
	})
}

// TestArm64Worker joins an emulated arm64 worker to a running amd64 cluster. A Pod on the worker must answer through a
// Service, and the join must restart nothing on the amd64 hosts.
func TestArm64Worker(t *testing.T) {
	program := buildWithBothAgents(t)
	image := arm64TestImage(t)
	data := dataWithBothPlatforms(t)
	f := newFixture(t, "arm")
	f.machines(t, "up", "--count", "2")
	t.Setenv("XDG_DATA_HOME", data)
	o := newOperator(t, f, "")
	o.program = program
	vm := o.startArm64(t, image)
	serveTime(t, f.network(), vm.gateway, time.Now)

	hosts := o.fileOf(t, "m1", "m2")
	file := filepath.Join(o.dir, "cluster.yaml")
	settings := "addons: {metricsServer: {disabled: true}}\ntimeSync: {servers: [" + vm.gateway + "]}\n"
	o.write(t, file, hosts+settings)
	o.must(t, "apply", "--yes")
	o.testserver(t, "m2")
	o.kube(t, "run client --image="+testImage+` --overrides='{"spec": {"nodeName": "m2"}}' -- serve 8080`)
	o.kube(t, "wait --for=condition=Ready pods --all --all-namespaces --timeout=5m")
	before := map[string][]string{"m1": o.software(t, "m1"), "m2": o.software(t, "m2")}

	o.write(t, file, hosts+"- {name: vm, ssh: {user: root}, address: "+vm.address+", roles: [worker]}\n"+settings)
	o.applyPatiently(t)
	got := o.kube(t, "get nodes m2 vm -o jsonpath='{.items[*].status.nodeInfo.architecture}'")
	if got != "amd64 arm64" {
		t.Errorf("the architectures of m2 and vm are %s", got)
	}

	vm.must(t, "ctr --namespace k8s.io images import /work-in/testserver.tar")
	vm.await(t, "the image to be known", "crictl inspecti -q "+testImage)
	o.on(t, "m1", kubectl+"apply -f - <<'END'\n"+arm64Workload+"END")
	o.kube(t, "wait --for=condition=Ready pod/web --timeout=8m")
	o.eventually(t, "the amd64 Pod to reach the Service",
		kubectl+"exec client -- /testserver connect web:8080 && echo reached", "reached")
	vm.waitForWeb(t)
	o.planEmpty(t)

	for m, items := range before {
		after := o.software(t, m)
		for _, item := range items {
			if !slices.Contains(after, item) {
				t.Errorf("the join changed or restarted something on %s: %s", m, item)
			}
		}
	}
}

// arm64Workload is a Pod that only an arm64 node can run, and its Service.
const arm64Workload = `apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  nodeSelector: {kubernetes.io/arch: arm64}
  securityContext: {seccompProfile: {type: RuntimeDefault}} # needs the libseccomp in runc
  containers:
  - {name: web, image: "` + testImage + `", args: [serve, "8080"]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 8080, nodePort: 30080}]}
`

// startArm64 starts an emulated arm64 machine, and waits until it has finished booting.
func (o operator) startArm64(t *testing.T, image string) virtualMachine {
	t.Helper()
	vm := o.startVM(t, 1, image, "VM_ARCH=arm64", "VM_CPUS=2", "VM_MEM=3072", "VM_TIMEOUT=5400")
	vm.await(t, "the end of the boot", "systemctl is-system-running | grep -E 'running|degraded'")
	return vm
}

// buildWithBothAgents builds a kubewright that can manage amd64 and arm64 hosts, and returns its path. It has the
// released timings, because the shorter ones do not suit an emulated host.
func buildWithBothAgents(t *testing.T) string {
	t.Helper()
	testlog.Print(t, "building kubewright with both agents")
	dir := t.TempDir()
	if err := runMake("build", "AGENTS=amd64 arm64", "BIN="+dir); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "kubewright")
}

// arm64TestImage returns the archive of the test/testserver image for arm64.
func arm64TestImage(t *testing.T) string {
	t.Helper()
	testlog.Print(t, "building the test server for arm64")
	return must(t, "env", "CGO_ENABLED=0", "GOARCH=arm64", "go", "run", "-trimpath", noDWARF,
		"-exec=qemu-aarch64-static", "../testserver", "image")
}

// dataWithBothPlatforms returns a value for XDG_DATA_HOME whose store has the newest version for amd64 and arm64. The
// setup "arm64" in test/long.yaml builds the arm64 bundle.
func dataWithBothPlatforms(t *testing.T) string {
	t.Helper()
	data := t.TempDir()
	version := versions(t)[0]
	for platform, from := range map[string]string{"linux/amd64": store(t), "linux/arm64": store(t) + "-arm64"} {
		file := filepath.Join(data, "bundle.tar.zst")
		must(t, kubewright, "bundle", "export", version, "--platform", platform, "--store", from, "--out", file)
		must(t, kubewright, "bundle", "import", file, "--store", filepath.Join(data, "kubewright", "bundles"))
	}

	s, err := bundle.Open(store(t) + "-arm64")
	if err != nil {
		t.Fatal(err)
	}
	b, err := s.Find(t.Context(), version, "linux/arm64")
	if err != nil {
		t.Fatal(err)
	}

	if !slices.ContainsFunc(b.Parts, func(p bundle.Part) bool {
		return p.Settings != nil && len(p.Settings.Flags["kubelet"]) > 0
	}) {
		t.Error("the arm64 bundle does not record the flags of the kubelet")
	}
	return data
}

// applyPatiently runs apply and logs its output as it arrives. An emulated host on a busy computer can take longer to
// become healthy than apply waits, so it tries three times if that is the failure.
func (o operator) applyPatiently(t *testing.T) {
	t.Helper()
	timedOut := regexp.MustCompile(`still unhealthy after|did not finish within|deadline exceeded|within \d`)
	for attempt := 1; ; attempt++ {
		start := time.Now()
		apply := o.command("apply", "--yes")
		var said strings.Builder
		apply.Stdout = io.MultiWriter(&said, t.Output())
		apply.Stderr = apply.Stdout
		err := apply.Run()
		testlog.Printf(t, "%5.1fs  apply, attempt %d: error %v", time.Since(start).Seconds(), attempt, err)
		if err == nil {
			return
		}
		if attempt == 3 || !timedOut.MatchString(output{stderr: said.String()}.lastError()) {
			t.Fatal("the worker did not join")
		}
	}
}

// software lists a machine's node binaries with their checksums, and its node services and containers with IDs that
// change on a restart.
func (o operator) software(t *testing.T, machine string) []string {
	t.Helper()
	return strings.Split(o.containers(t, machine)+"\n"+o.on(t, machine,
		"find /usr/local/bin /opt/cni/bin -type f -exec md5sum {} + && "+
			runningScript+" | grep -e kubelet -e containerd -e kubewright"), "\n")
}
