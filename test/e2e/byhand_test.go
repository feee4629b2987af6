package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// handTended is a cluster with three control planes and the worker m4. The node addresses of m3 and m4 are not their
// SSH addresses.
type handTended struct {
	operator
	// subnet is the first three numbers of the machines' addresses, with the last dot.
	subnet string
}

// TestChangesByHand changes hosts as administrators do, and expects fitting advice and a repair by one apply.
func TestChangesByHand(t *testing.T) {
	_, o := newHosts(t, "byhand", 4)
	c := handTended{o, strings.TrimSuffix(o.address(t, "m1"), "11")}
	c.on(t, "m3", "ip address add "+c.subnet+"113/25 dev eth0")
	// MAAS and Juju name a host's bridge like this.
	c.on(t, "m4", "ip link add br-eth0 up type bridge && ip address add "+c.subnet+"114/32 dev br-eth0")
	c.writeClusterFile(t, c.subnet+"113")
	c.must(t, "apply", "--yes")

	c.inSequence(t,
		part{"default containerd configuration", c.useDefaultContainerdConfig},
		part{"containerd drop-in that is deleted again", c.addAndDeleteDropIn},
		part{"edited manifests", c.editManifests},
		part{"etcd data from a snapshot", c.rollBackEtcdData},
		part{"new address", c.changeAddress},
	)
}

func (c handTended) writeClusterFile(t *testing.T, addressOfM3 string) {
	c.writeFile(t, "cluster.yaml", fileHeader+fmt.Sprintf(`- {name: m1, address: %[1]s11, roles: [control-plane]}
- {name: m2, address: %[1]s12, roles: [control-plane]}
- {name: m3, address: %[1]s13, internalAddresses: [%[2]s], roles: [control-plane]}
- {name: m4, address: %[1]s14, internalAddresses: [%[1]s114], roles: [worker]}
addons: {metricsServer: {disabled: true}}
`, c.subnet, addressOfM3))
}

// repairs runs apply once, and expects every node to start Pods afterwards. It returns the output of apply.
func (c handTended) repairs(t *testing.T) string {
	t.Helper()
	r := c.run(t, "apply", "--yes")
	testlog.Print(t, r.stdout+r.stderr)
	if r.code != 0 {
		t.Fatalf("apply exited with %d; want it to repair the cluster", r.code)
	}

	// After an outage of its API server, a kubelet takes up to a minute to watch for new Pods again.
	noError(t, poll(t, 3*time.Minute, "every node to start a Pod", func() error {
		if probe := c.run(t, "status", "--probe"); probe.code != 0 {
			return errors.New(probe.stdout + probe.stderr)
		}
		return nil
	}))
	return r.stdout + r.stderr
}

// restartWithCgroupfs restarts containerd and the kubelet of m4, and waits until they use the driver cgroupfs.
func (c handTended) restartWithCgroupfs(t *testing.T) {
	c.on(t, "m4", "systemctl restart containerd && systemctl restart kubelet")
	c.eventuallyOn(t, "m4", "the kubelet to use cgroupfs",
		"journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show --value -p InvocationID kubelet) | grep 'Started kubelet' && "+
			"crictl runtime-config", "CGROUPFS")
}

// useDefaultContainerdConfig follows the first step of many tutorials. The kubelet reads the cgroup driver from
// containerd, and keeps it when containerd's configuration is restored.
func (c handTended) useDefaultContainerdConfig(t *testing.T) {
	c.on(t, "m4", "containerd config default >/etc/containerd/config.toml")
	c.restartWithCgroupfs(t)

	// m1 has never used cgroupfs, so its kubelet need not follow its runtime.
	c.on(t, "m1", `sed -i 's/"10s"/"11s"/' /etc/containerd/config.toml`)
	if changes := c.plan(t).changes(); slices.Contains(changes, "m1 kubelet-cgroups kubelet.service") {
		t.Errorf("the plan changes %q; want no restart of the kubelet on m1", changes)
	}
	mentions(t, c.repairs(t), "unit kubelet.service restarts (it reads the settings of containerd.service only at startup)")
}

// addAndDeleteDropIn leaves every file and containerd as Kubewright made them, but the kubelet with another driver.
func (c handTended) addAndDeleteDropIn(t *testing.T) {
	c.on(t, "m4", `mkdir -p /etc/containerd/conf.d && cat >/etc/containerd/conf.d/mine.toml <<'END'
version = 4
[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc.options]
SystemdCgroup = false
END`)
	c.restartWithCgroupfs(t)
	c.on(t, "m4", "rm /etc/containerd/conf.d/mine.toml && systemctl restart containerd")
	c.blamesOnlyTheNode(t)
	mentions(t, c.repairs(t), "unit kubelet.service restarts (it may still use the cgroup driver cgroupfs")
}

// blamesOnlyTheNode replaces the Pods of two add-ons on m4, where runc refuses every sandbox. It expects status and
// doctor to quote runc once, and to list the add-ons as symptoms.
func (c handTended) blamesOnlyTheNode(t *testing.T) {
	const onM4 = " --field-selector spec.nodeName=m4 --wait=false"
	c.kube(t, "-n kube-system delete pod -l k8s-app=kube-proxy"+onM4)
	c.kube(t, "-n kube-flannel delete pod"+onM4)

	const refusal = `expected cgroupsPath to be of format "slice:prefix:name" for systemd cgroups`
	for _, command := range []string{"status", "doctor"} {
		var r output
		noError(t, poll(t, 3*time.Minute, command+" to blame m4", func() error {
			r = c.run(t, command)
			if !mentionsAll(r, "m4 cannot start Pods: the sandbox of Pod ", "This explains:",
				"DaemonSet kube-system/kube-proxy: its Pod on m4 cannot start",
				"DaemonSet kube-flannel/kube-flannel-ds: its Pod on m4 cannot start") {
				return errors.New(r.stdout + r.stderr)
			}
			return nil
		}))

		testlog.Print(t, r.stdout)
		if n := strings.Count(strings.Join(strings.Fields(r.stdout), " "), refusal); r.code != 1 || n != 1 {
			t.Errorf("%s exited with %d and quoted runc %d times; want 1 and once", command, r.code, n)
		}
		mentions(t, r.stdout, `Run "kubewright plan" to see whether Kubewright can repair the cause`)
		omits(t, r.stdout, "its image was removed")
	}
}

func (c handTended) editManifests(t *testing.T) {
	const manifest = "/etc/kubernetes/manifests/kube-apiserver.yaml"
	c.on(t, "m3", `sed 's/^  containers:/\tcontainers:/' `+manifest+" >/root/edited && cp /root/edited "+manifest)
	c.statusTextUntil(t, "status to advise apply for the broken manifest", func(text string, code int) bool {
		return code != 0 && !strings.Contains(text, "Move it") &&
			strings.Contains(text, `Run "kubewright apply" to write `+manifest+" again") &&
			strings.Contains(text, "apiServer.extraArgs")
	})
	c.repairs(t)

	c.on(t, "m2", `sed 's/^    - kube-apiserver$/&\n    - --v=3/' `+manifest+" >/root/edited && cp /root/edited "+manifest)
	mentions(t, c.repairs(t), "apply reverts a manual change to "+manifest, "set flags in apiServer.extraArgs")
}

// rollBackEtcdData imitates a virtual machine that is reverted to a snapshot. Its API server then hangs.
func (c handTended) rollBackEtcdData(t *testing.T) {
	// A new leader would let the member catch up, so the leader stays untouched.
	host := "m2"
	if c.leader(t, "m1", "m2", "m3") == host {
		host = "m1"
	}
	c.on(t, host, "p=$(pgrep -x etcd) && kill -STOP $p && cp -a /var/lib/etcd/member /root/old; kill -CONT $p")
	c.etcdctl(t, host, "etcd", "put after-the-copy yes")
	c.on(t, host, "p=$(pgrep -x etcd) && kill -STOP $p && rm -r /var/lib/etcd/member && "+
		"cp -a /root/old /var/lib/etcd/member && kill -KILL $p")
	wait(t, "status to name the stale data", func(context.Context) error {
		if r := c.run(t, "status"); !strings.Contains(r.stdout, "the etcd data is stale") {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	})

	c.repairs(t)
	if !c.stored(t, host, "etcd", "after-the-copy") {
		t.Errorf("the new member on %s lacks the write after the snapshot", host)
	}
}

func (c handTended) changeAddress(t *testing.T) {
	c.on(t, "m3", fmt.Sprintf("ip address del %s113/25 dev eth0 && ip address add %[1]s123/25 dev eth0", c.subnet))
	c.writeClusterFile(t, c.subnet+"123")
	c.repairs(t)
	mentions(t, c.kube(t, "get node m3 -o wide"), c.subnet+"123")
}
