//go:build ownkernel

package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

const fileContexts = "/etc/selinux/default/contexts/files/file_contexts"

// TestOwnSELinux prepares the computer that it runs on with permissive SELinux, switches it to enforcing, and resets
// it. It must run only in a disposable virtual machine (see TestVirtualSELinux).
func TestOwnSELinux(t *testing.T) {
	t.Cleanup(func() {
		if t.Failed() {
			// In enforcing mode, containerd stops at its first denial. In permissive mode, it reveals the others.
			testlog.Printf(t, "denials:\n%s", run(t, "sh", "-c", "setenforce 0; systemctl restart containerd; "+
				"dmesg | grep -a denied | sed 's/.*denied//; s/ pid=[0-9]*//' | awk '!seen[$0]++' | tail -n 60").stdout)
		}
	})
	shell(t, "ip link add eth0 type dummy && ip addr add "+ownAddress+"/24 dev eth0 && ip link set eth0 up")
	o := ownOperator(t)
	setMode := func(mode string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), ownClusterFile(o)+
			"hostPreparation: {timeZone: Europe/Berlin, selinux: "+mode+"}\n")
	}
	shell(t, `set -e
sysctl -qw kernel.printk_ratelimit=0 # log every denial
touch /etc/mislabelled && chcon --type=bin_t /etc/mislabelled
sed -i 's/^SELINUX=.*/SELINUX=enforcing/' /etc/selinux/config
restorecon -R /root/.ssh
setenforce 1`)

	setMode("enforcing")
	shell(t, "cp -a "+fileContexts+" /tmp/ && grep -v :container_ /tmp/file_contexts >"+fileContexts)
	r := o.run(t, "plan")
	mentions(t, r.stdout+r.stderr, "the SELinux policy has no rules for containers", "selinux-policy-default")
	shell(t, "cp -a /tmp/file_contexts "+fileContexts)

	before := mislabelled(t) // after the first SSH login, which creates log files
	mentions(t, strings.Join(before, "\n"), "/etc/mislabelled")
	check := func(when, mode string) {
		t.Helper()
		expect(t, when, mode+" SELINUX="+strings.ToLower(mode), "getenforce; grep ^SELINUX= /etc/selinux/config")
		expectTypes(t, when, "net_conf_t", "/etc/hosts")
		for _, line := range mislabelled(t) {
			if !slices.Contains(before, line) {
				t.Errorf("%s: a file is newly mislabelled: %s", when, line)
			}
		}
	}

	setMode("permissive")
	o.must(t, "apply", "--yes")
	check("after apply", "Permissive")
	expectTypes(t, "after apply", "container_config_t bin_t", "/etc/containerd/config.toml /usr/local/bin/containerd")

	setMode("enforcing")
	o.must(t, "apply", "--yes")
	o.nothing(t, "with enforcing")
	check("with enforcing", "Enforcing")
	expectTypes(t, "with enforcing", "dockerd_exec_t container_engine_exec_t kubelet_exec_t container_var_lib_t",
		"/usr/local/bin/containerd /usr/local/bin/runc /usr/local/bin/kubernetes /var/lib/containerd")
	expect(t, "the domain of containerd", "dockerd_t",
		"cut -d : -f 3 /proc/$(systemctl show --value --property=MainPID containerd)/attr/current")
	checkPodDomain(t, o)

	o.must(t, "reset", "--all", "--yes")
	check("after reset", "Enforcing")
	expect(t, "after reset", "", "! grep -s /usr/local/bin "+fileContexts+".subs")
}

// mislabelled returns a line for each file whose label differs from the policy, in the directories that Kubewright
// changes. It omits containerd's root, whose contents containerd labels.
func mislabelled(t *testing.T) []string {
	t.Helper()
	out := shell(t, "restorecon -nvR -e /var/lib/containerd /etc /opt /usr/local /var/lib /var/log")
	return strings.FieldsFunc(out, func(r rune) bool { return r == '\n' })
}

// expectTypes checks the SELinux types of files.
func expectTypes(t *testing.T, when, want, paths string) {
	t.Helper()
	expect(t, when, want, "stat --format=%C "+paths+" | cut -d : -f 3")
}

// checkPodDomain starts a Pod through the CRI, as the kubelet would. It must be confined, with its own categories.
func checkPodDomain(t *testing.T, o operator) {
	t.Helper()
	pod := filepath.Join(t.TempDir(), "pod.json")
	o.write(t, pod, `{"metadata": {"name": "p", "namespace": "default", "uid": "1"},
"linux": {"cgroup_parent": "test.slice", "security_context": {"namespace_options": {"network": 2}}}}`)
	sandbox := shell(t, "crictl --timeout 1m runp "+pod)
	label := shell(t, "cat /proc/$(pidof pause)/attr/current")
	if !regexp.MustCompile(`^system_u:system_r:container_t:s0:c\d+,c\d+`).MatchString(label) {
		t.Errorf("the Pod runs as %q", label)
	}
	shell(t, fmt.Sprintf("crictl --timeout 1m rmp --force %s && systemctl stop test.slice", sandbox))
}
