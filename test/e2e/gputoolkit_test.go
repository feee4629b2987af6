package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

const (
	// configureNVIDIA writes nvidiaDropIn, and rewrites config.toml without comments. runc stands in for
	// nvidia-container-runtime.
	configureNVIDIA = "/root/nvidia/nvidia-ctk runtime configure --runtime containerd " +
		"--nvidia-runtime-path /usr/local/bin/runc"
	nvidiaDropIn = "/etc/containerd/conf.d/99-nvidia.toml"

	// addHandlerInPlace imitates older toolkits. With --drop-in-config "", v1.20.2 overwrites its own addition.
	addHandlerInPlace = `cat >>/etc/containerd/config.toml <<'END'
[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.in-place]
runtime_type = "io.containerd.runc.v2"
options = {BinaryName = "/usr/local/bin/runc", SystemdCgroup = true}
END`
	runtimeInvocations = "systemctl show --property=InvocationID containerd kubelet"
)

// gpuCluster is a cluster whose worker m2 has the handlers nvidia and in-place from other installers.
type gpuCluster struct {
	operator
	file  string
	image string
	// usual holds the reasons that status reports on test machines anyway.
	usual map[condition.Reason]bool
}

// TestGPUToolkit lets NVIDIA's nvidia-ctk configure containerd on a worker, and checks that its handler survives.
func TestGPUToolkit(t *testing.T) {
	toolkit := buildNVIDIAToolkit(t)
	_, o := newHosts(t, "gpu", 2)
	c := gpuCluster{operator: o, file: o.fileOf(t, "m1", "m2"), usual: map[condition.Reason]bool{}}
	c.configure(t, 3, "/usr/local/bin/runc")
	c.must(t, "apply", "--yes")
	c.image = c.on(t, "m2", "sed -n 's/^sandbox = //p' /etc/containerd/config.toml")
	for _, f := range c.statusUntil(t, "a healthy cluster", func(s status.Status) bool { return s.Healthy }).Findings {
		c.usual[f.Reason] = true
	}

	c.copyTo(t, "m2", toolkit, "/root/nvidia")
	c.on(t, "m2", configureNVIDIA+" && systemctl restart containerd")
	c.startPods(t, "first", "nvidia")

	c.runParts(t, part{"rewrite", c.rewriteRestartsNothing}, part{"own change", c.changeOwnSetting},
		part{"damage", c.damageKeepsHandler}, part{"default", c.defaultHandlerStays},
		part{"waiting", c.waitingPodKeepsHandler},
		part{"override", c.overrideIsNamed}, part{"reboot", c.rebootWorker}, part{"root", c.moveRootKeepsSecret})
}

// buildNVIDIAToolkit returns a directory with nvidia-ctk, which needs cgo.
func buildNVIDIAToolkit(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "install", "-trimpath", noDWARF,
		"github.com/NVIDIA/nvidia-container-toolkit/cmd/nvidia-ctk@v1.20.2")
	build.Env = append(os.Environ(), "CGO_ENABLED=1", "GOBIN="+dir)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building nvidia-ctk: %v\n%s", err, out)
	}
	return dir
}

// configure writes the cluster file. NVIDIA's drop-in copies the handler's binary, but not the number of downloads.
func (c gpuCluster) configure(t *testing.T, downloads int, binary string) {
	t.Helper()
	c.write(t, filepath.Join(c.dir, "cluster.yaml"), c.file+fmt.Sprintf(
		"runtime: {maxConcurrentDownloads: %d, handlers: [{name: own, binary: %s}]}\n", downloads, binary))
}

// startPods starts a Pod on m2 with each handler.
func (c gpuCluster) startPods(t *testing.T, prefix string, handlers ...string) {
	t.Helper()
	for _, handler := range handlers {
		pod := prefix + "-" + handler
		c.on(t, "m1", fmt.Sprintf(`%sapply -f - <<'END'
{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: %s}, handler: %[2]s}
END`, kubectl, handler))
		c.on(t, "m1", fmt.Sprintf(`%screate -f - <<'END'
apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  nodeName: m2
  runtimeClassName: %s
  containers: [{name: pause, image: %s, imagePullPolicy: Never}]
END`, kubectl, pod, handler, c.image))
		c.eventually(t, pod+" to run", kubectl+"get pod "+pod, "1/1")
	}
}

// isQuiet checks that the plan is empty, and that status has no new finding.
func (c gpuCluster) isQuiet(t *testing.T) {
	t.Helper()
	c.statusUntil(t, "a healthy cluster without new warnings", func(s status.Status) bool {
		for _, f := range s.Findings {
			if !c.usual[f.Reason] || f.Is(condition.Drifted) {
				return false
			}
		}
		return s.Healthy
	})
	c.nothing(t, "beside the toolkit")
}

// rewriteRestartsNothing runs the toolkit again, as its Pod does at each start.
func (c gpuCluster) rewriteRestartsNothing(t *testing.T) {
	before := c.on(t, "m2", runtimeInvocations)
	c.on(t, "m2", configureNVIDIA+" && ! grep '#' /etc/containerd/config.toml")
	c.isQuiet(t)
	c.must(t, "apply", "--yes")
	if c.on(t, "m2", runtimeInvocations) != before {
		t.Error("apply restarted containerd or the kubelet")
	}
}

// changeOwnSetting first adds a handler of which the drop-in has no copy, so that only config.toml can keep it.
func (c gpuCluster) changeOwnSetting(t *testing.T) {
	c.on(t, "m2", addHandlerInPlace)
	c.on(t, "m2", "systemctl restart containerd")
	c.nothing(t, "after an addition to config.toml")

	c.configure(t, 5, "/usr/local/bin/runc")
	c.must(t, "apply", "--yes")
	mentions(t, c.on(t, "m2", "containerd config dump"), "max_concurrent_downloads = 5")
	c.startPods(t, "changed", "nvidia", "in-place")
	c.isQuiet(t)
}

// overrideIsNamed changes a setting of which the drop-in has a copy, and then follows the remedy.
func (c gpuCluster) overrideIsNamed(t *testing.T) {
	c.on(t, "m1", "ln -s /usr/local/bin/runc /usr/local/bin/other")
	c.on(t, "m2", "ln -s /usr/local/bin/runc /usr/local/bin/other")
	c.configure(t, 5, "/usr/local/bin/other")
	for _, command := range [][]string{{"apply", "--yes"}, {"status"}} {
		r := c.run(t, command...)
		mentions(t, r.stdout+r.stderr, nvidiaDropIn, "NVIDIA", "own.options")
	}
	c.nothing(t, "with an override")

	c.on(t, "m2", "rm "+nvidiaDropIn+" && "+configureNVIDIA+" && systemctl restart containerd")
	c.isQuiet(t)
}

// damageKeepsHandler checks that config.toml is not replaced while a Pod uses a handler that only it defined.
func (c gpuCluster) damageKeepsHandler(t *testing.T) {
	c.on(t, "m2", "cp /etc/containerd/config.toml /root")
	for _, edit := range []string{"$a [", "s/^version = 4/version = 3/"} {
		c.on(t, "m2", "sed -i '"+edit+"' /etc/containerd/config.toml")
		r := c.run(t, "plan")
		mentions(t, r.stdout+r.stderr, "would lose the runtime handler in-place")
		c.on(t, "m2", "cp /root/config.toml /etc/containerd")
	}
	c.isQuiet(t)
}

// defaultHandlerStays checks that a handler which Pods use without naming it cannot leave the cluster file.
func (c gpuCluster) defaultHandlerStays(t *testing.T) {
	const dropIn = "/etc/containerd/conf.d/zz-default.toml"
	c.on(t, "m2", `cat >`+dropIn+` <<'END'
version = 4
[plugins."io.containerd.cri.v1.runtime".containerd]
default_runtime_name = "own"
END`)
	c.on(t, "m2", "mv "+nvidiaDropIn+" /root") // it has a copy of the handler
	c.write(t, filepath.Join(c.dir, "cluster.yaml"), c.file)
	r := c.run(t, "plan")
	mentions(t, r.stdout+r.stderr, "would lose the runtime handler own")

	c.configure(t, 5, "/usr/local/bin/runc")
	c.on(t, "m2", "rm "+dropIn+" && mv /root/"+filepath.Base(nvidiaDropIn)+" "+nvidiaDropIn)
}

// waitingPodKeepsHandler checks that the API is asked too: a Pod whose volume is missing has no sandbox yet.
func (c gpuCluster) waitingPodKeepsHandler(t *testing.T) {
	c.on(t, "m1", fmt.Sprintf(`%screate -f - <<'END'
apiVersion: v1
kind: Pod
metadata: {name: waiting}
spec:
  nodeName: m1
  runtimeClassName: own
  volumes: [{name: missing, configMap: {name: missing}}]
  containers: [{name: pause, image: %s, volumeMounts: [{name: missing, mountPath: /missing}]}]
END`, kubectl, c.image))
	c.write(t, filepath.Join(c.dir, "cluster.yaml"), c.file)
	r := c.run(t, "plan")
	mentions(t, r.stdout+r.stderr, "would lose the runtime handler own", "default/waiting")

	c.configure(t, 5, "/usr/local/bin/runc")
	c.kube(t, "delete pod waiting")
}

// moveRootKeepsSecret checks that a private addition stays private when containerd's directory moves.
func (c gpuCluster) moveRootKeepsSecret(t *testing.T) {
	c.on(t, "m2", "chmod 600 /etc/containerd/config.toml")
	c.write(t, filepath.Join(c.dir, "cluster.yaml"), c.file+
		"runtime: {root: /var/lib/images, handlers: [{name: own, binary: /usr/local/bin/other}]}\n")
	c.kube(t, "delete pods --all")
	c.must(t, "apply", "--yes")
	mentions(t, c.on(t, "m2", "stat -c %a /etc/containerd/config.toml; cat /etc/containerd/config.toml"), "600 ",
		"in-place", "/var/lib/images")
}

func (c gpuCluster) rebootWorker(t *testing.T) {
	c.kube(t, "delete pods --all") // a drain does not evict Pods without a controller
	c.must(t, "node", "reboot", "m2", "--yes", "--timeout", "5m")
	c.startPods(t, "rebooted", "nvidia", "in-place")
	c.isQuiet(t)
}
