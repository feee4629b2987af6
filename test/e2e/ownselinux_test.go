//go:build ownkernel

package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	fileContexts = "/etc/selinux/default/contexts/files/file_contexts"
	// selinuxRoot is the runtime's root. The policy has no rule for it, and it exists before the first apply.
	selinuxRoot = "/srv/runtime"
)

// TestOwnSELinux prepares the computer that it runs on with permissive SELinux, switches it to enforcing, and resets
// it. It must run only in a disposable virtual machine (see TestVirtualSELinux).
func TestOwnSELinux(t *testing.T) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("denials:\n%s", run(t, "sh", "-c", "journalctl -b -o cat | grep -a denied | tail -n 60").stdout)
		}
	})
	shell(t, "ip link add eth0 type dummy && ip addr add "+ownAddress+"/24 dev eth0 && ip link set eth0 up")
	o := ownOperator(t)
	setMode := func(mode string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), ownClusterFile(o)+"runtime: {root: "+selinuxRoot+"}\n"+
			"hostPreparation: {timeZone: Europe/Berlin, selinux: "+mode+"}\n")
	}
	shell(t, `set -e
mkdir -m 700 `+selinuxRoot+`
sed -i 's/^SELINUX=.*/SELINUX=enforcing/' /etc/selinux/config
restorecon -R /root/.ssh /srv
setenforce 1`)
	before := mislabelled(t)
	check := func(when, mode string) {
		t.Helper()
		expect(t, when, mode+" SELINUX="+strings.ToLower(mode), "getenforce; grep ^SELINUX= /etc/selinux/config")
		expectTypes(t, when, "net_conf_t", "/etc/hosts")
		for _, line := range mislabelled(t) {
			if !slices.Contains(before, line) {
				t.Errorf("%s: %s", when, line)
			}
		}
	}

	setMode("enforcing")
	shell(t, "cp -a "+fileContexts+" /tmp/ && grep -v :container_ /tmp/file_contexts >"+fileContexts)
	r := o.run(t, "plan")
	mentions(t, r.stdout+r.stderr, "the SELinux policy has no rules for containers", "selinux-policy-default")
	shell(t, "cp -a /tmp/file_contexts "+fileContexts)

	setMode("permissive")
	o.must(t, "apply", "--yes")
	check("after apply", "Permissive")
	expectTypes(t, "after apply", "container_config_t bin_t", "/etc/containerd/config.toml /usr/local/bin/containerd")

	setMode("enforcing")
	o.must(t, "apply", "--yes")
	o.nothing(t, "with enforcing")
	check("with enforcing", "Enforcing")
	expectTypes(t, "with enforcing", "dockerd_exec_t container_engine_exec_t kubelet_exec_t container_var_lib_t",
		"/usr/local/bin/containerd /usr/local/bin/runc /usr/local/bin/kubernetes "+selinuxRoot)
	expect(t, "the domain of containerd", "dockerd_t",
		"cut -d : -f 3 /proc/$(systemctl show --value --property=MainPID containerd)/attr/current")
	checkPodDomain(t, o)

	o.must(t, "reset", "--all", "--yes")
	check("after reset", "Enforcing")
	expect(t, "after reset", "", "! grep -s /usr/local/bin "+fileContexts+".subs")
}

// mislabelled returns a line for each file whose label differs from the policy, in the directories that Kubewright
// changes. It omits the contents of the runtime's root, which containerd labels.
func mislabelled(t *testing.T) []string {
	t.Helper()
	out := shell(t, "restorecon -nvR /etc /opt /usr/local /var/lib /var/log && restorecon -nv "+selinuxRoot)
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
