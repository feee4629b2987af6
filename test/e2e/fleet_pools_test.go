package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// Settings that checkPools expects, in this spelling, under kubelet and runtime of one pool.
const (
	poolRootDir  = "rootDir: /data/kubelet"
	poolHandlers = "handlers: [{name: crun, binary: /usr/bin/crun}]"
)

// checkPools runs a Pod with crun in a pool, tries the changes that would break the Pod, and removes the handler. file
// is the path of the file that declares the pool. The members must run Debian 13, because Debian 12's crun rejects
// containerd's OCI version.
func (o operator) checkPools(t *testing.T, file, outsider string, members ...string) {
	original, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	edit := func(from, to string) { o.write(t, file, strings.Replace(string(original), from, to, 1)) }
	const labelled = "get nodes -l runtime.kubewright.dev/crun=true -o jsonpath='{.items[*].metadata.name}'"
	if got := strings.Fields(o.kube(t, labelled)); !slices.Equal(got, slices.Sorted(slices.Values(members))) {
		t.Fatalf("the nodes with the handler are %q, want %q", got, members)
	}
	o.on(t, outsider, "test ! -e /data/kubelet && { grep crun /etc/containerd/config.toml; [ $? = 1 ]; }")
	o.installOnDebian13(t, "crun", members...)
	o.runCrunPod(t, outsider)

	for _, c := range []struct{ from, to, refusal string }{
		{poolRootDir, "rootDir: /data/other", "kubelet.rootDir cannot change from /data/kubelet to /data/other"},
		{poolHandlers, "handlers: []", "would lose the runtime handler crun"},
	} {
		edit(c.from, c.to)
		r := o.run(t, "plan")
		mentions(t, r.stdout+r.stderr, c.refusal)
	}

	o.kube(t, "delete pod crun")
	const process = "systemctl show --property=InvocationID containerd kubelet"
	before := o.on(t, outsider, process)
	o.must(t, "apply", "--yes")
	if o.on(t, outsider, process) != before {
		t.Errorf("a change to the pool restarted services on %s", outsider)
	}
	if left := o.kube(t, labelled) + o.kube(t, "get runtimeclasses -o name"); strings.TrimSpace(left) != "" {
		t.Errorf("left over from the handler: %s", left)
	}
}

// runCrunPod starts a Pod that only its RuntimeClass keeps off other nodes. It reads the image's name on machine.
func (o operator) runCrunPod(t *testing.T, machine string) {
	pause := o.on(t, machine, "sed -n 's/^sandbox = //p' /etc/containerd/config.toml")
	o.on(t, "m1", fmt.Sprintf(`%screate -f - <<'END'
apiVersion: v1
kind: Pod
metadata: {name: crun}
spec:
  runtimeClassName: crun
  tolerations: [{operator: Exists}]
  containers: [{name: crun, image: %s, imagePullPolicy: Never}]
END`, kubectl, pause))
	o.eventually(t, "the Pod to run with crun", kubectl+"get pod crun", "1/1")
	mentions(t, o.kube(t, "get pod crun -o jsonpath={.spec.nodeSelector}"), "runtime.kubewright.dev/crun")
	node, uid, _ := strings.Cut(o.kube(t, "get pod crun -o jsonpath='{.spec.nodeName} {.metadata.uid}'"), " ")

	// crun knows only the containers that it has started.
	mentions(t, o.on(t, node, "crun --root /run/containerd/runc/k8s.io state "+o.runningContainerID(t, node, "crun")),
		`"running"`)
	o.on(t, node, "grep -q ' /data/kubelet/pods/"+uid+"/' /proc/mounts")
}

// checkKubeletRootIsRemoved checks a member of that pool after it has been reset or removed from the cluster.
func (o operator) checkKubeletRootIsRemoved(t *testing.T, member string) {
	if left := o.on(t, member, "find /data/kubelet -maxdepth 1 2>/dev/null; true"); left != "" {
		t.Errorf("%s still has:\n%s", member, left)
	}
}
