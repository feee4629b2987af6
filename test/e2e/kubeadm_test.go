package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// kubeletUnits is a script that writes the kubelet units from kubeadm's packages (release/cmd/krel/templates/latest in
// kubernetes/release v0.18), with the bundle's path for the binary.
const kubeletUnits = `mkdir -p /etc/systemd/system/kubelet.service.d
cat >/etc/systemd/system/kubelet.service <<'END'
[Unit]
Description=kubelet: The Kubernetes Node Agent
Wants=network-online.target
After=network-online.target
[Service]
ExecStart=/usr/local/bin/kubelet
Restart=always
StartLimitInterval=0
RestartSec=10
[Install]
WantedBy=multi-user.target
END
cat >/etc/systemd/system/kubelet.service.d/10-kubeadm.conf <<'END'
[Service]
Environment="KUBELET_KUBECONFIG_ARGS=--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf"
Environment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml"
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
EnvironmentFile=-/etc/default/kubelet
ExecStart=
ExecStart=/usr/local/bin/kubelet $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
END
systemctl daemon-reload
`

// ignorePreflight skips the kubeadm preflight checks that fail on local test machines. They are containers that do not
// expose the kernel configuration, and they lack programs that come with images instead.
const ignorePreflight = " --ignore-preflight-errors=SystemVerification,FileExisting-conntrack,FileExisting-ip,FileExisting-iptables,FileExisting-mount,FileExisting-nsenter"

// checkKubeadm checks that kubeadm can work with the cluster: it finds the certificates, can plan an upgrade, and can
// join a machine that Kubewright does not manage.
func (o operator) checkKubeadm(t *testing.T) {
	t.Helper()
	v := versions(t)[0]
	expiration := o.on(t, "m1", "kubeadm certs check-expiration 2>&1")
	for _, name := range []string{"admin.conf", "apiserver", "apiserver-etcd-client", "apiserver-kubelet-client",
		"controller-manager.conf", "etcd-healthcheck-client", "etcd-peer", "etcd-server", "front-proxy-client",
		"scheduler.conf", "super-admin.conf", "ca", "etcd-ca", "front-proxy-ca"} {
		if !strings.Contains(expiration, "\n"+name+" ") {
			t.Errorf("kubeadm does not list certificate %s:\n%s", name, expiration)
		}
	}
	if strings.Contains(expiration, "MISSING") || strings.Contains(expiration, "invalid") {
		t.Errorf("kubeadm reports missing or invalid certificates:\n%s", expiration)
	}
	plan := o.on(t, "m1", documentedUpgradePlan(t, nextPatch(t, v))+" 2>&1")
	if !strings.Contains(plan, "kube-apiserver") || !strings.Contains(plan, "kubeadm upgrade apply "+nextPatch(t, v)) {
		t.Errorf("unexpected kubeadm upgrade plan:\n%s", plan)
	}

	existing, err := o.List()
	noError(t, err)
	count := fmt.Sprint(len(existing) + 1)
	guest := "m" + count
	o.machines(t, "up", "--count", count)
	o.install(t, guest, v)
	// Copy containerd's configuration, because local test machines may not allow it to lower OOM scores.
	o.on(t, guest, "mkdir -p /etc/containerd && cat >/etc/containerd/config.toml <<'END'\n"+
		o.on(t, "m5", "cat /etc/containerd/config.toml")+"\nEND")
	o.runtime(t, guest, "k8s.io", v)
	// Local test machines may use cgroup v1.
	o.on(t, guest, kubeletUnits+
		"sysctl -qw net.ipv4.ip_forward=1; mkdir -p /etc/cni/net.d /root/patches; echo 'failCgroupV1: false' "+
		">/root/patches/kubeletconfiguration.yaml")
	// Provide what docs/operate/nodes.md requires: a line in /etc/hosts, and the CNI configuration.
	var join struct {
		Command string `json:"command"`
		Hosts   string `json:"hosts"`
	}
	if out := o.must(t, "join-command", "--ttl", "10m", "--output", "json"); json.Unmarshal([]byte(out),
		&join) != nil || !strings.HasPrefix(join.Command, "kubeadm join api.e2e.internal:6443 --token ") {
		t.Fatalf("join-command printed %s", out)
	}
	mentions(t, o.run(t, "join-command", "--ttl", "8d").stderr, "valid for more than a week")
	// kubeadm must print the same command, apart from the token.
	own := strings.Fields(o.on(t, "m1", "kubeadm token create --ttl 10m --print-join-command 2>/dev/null"))
	if ours := strings.Fields(join.Command); len(own) != len(ours) || len(own) < 6 ||
		!slices.Equal(slices.Delete(own, 4, 5), slices.Delete(slices.Clone(ours), 4, 5)) {
		t.Errorf("the join commands differ in more than the token: kubeadm %q, Kubewright %q", own, ours)
	}
	o.on(t, guest, "echo '"+join.Hosts+"' >>/etc/hosts")
	o.on(t, guest, "cat >/etc/cni/net.d/10-flannel.conflist <<'END'\n"+
		o.on(t, "m5", "cat /etc/cni/net.d/10-flannel.conflist")+"\nEND")
	o.on(t, guest, join.Command+" --patches=/root/patches"+ignorePreflight+" 2>&1")
	o.eventually(t, guest+" to be ready", kubectl+"get node "+guest+" --no-headers | grep -cw Ready", "1")
	o.kube(t, "-n kube-system rollout status daemonset/kube-proxy --timeout=10m")
	o.kube(t, "-n kube-flannel rollout status daemonset/kube-flannel-ds --timeout=10m")
	if got := o.on(t, "m1", "kubeadm token list 2>/dev/null"); !strings.Contains(got,
		`Asked for by "kubewright join-command"`) {
		t.Errorf("kubeadm lists these tokens:\n%s", got)
	}
	if r := run(t, "grep", "--recursive", "--fixed-strings", "--files-with-matches", "--devices=skip",
		strings.Fields(join.Command)[4], o.home, o.dir); r.code != 1 {
		t.Errorf("the bootstrap token was written to the workstation's disk:\n%s%s", r.stdout, r.stderr)
	}
	o.checkUnprotectedNode(t, guest)
	if got := o.must(t, "status"); !strings.Contains(got,
		guest+": this node is in the cluster but not in the cluster file") {
		t.Errorf("status does not report %s:\n%s", guest, got)
	}
	o.kube(t, "delete node "+guest)
	o.machines(t, "down", guest)
	o.must(t, "apply", "--yes") // the enforcer of NetworkPolicies no longer avoids the node
	o.nothing(t, "after "+guest+" joined and was removed")
}

// documentedUpgradePlan returns the "kubeadm upgrade plan" command of docs/operate/leaving.md, for another version.
func documentedUpgradePlan(t *testing.T, version string) string {
	t.Helper()
	const plan, runningVersion = "kubeadm upgrade plan ", `"$(kubeadm version -o short)"`
	for _, section := range readTutorial(t, "operate/leaving.md", "").sections {
		for _, command := range section.commands {
			if flags, found := strings.CutPrefix(command.line, plan+runningVersion); found {
				return plan + version + flags
			}
		}
	}
	t.Fatalf("docs/operate/leaving.md does not show %s%s", plan, runningVersion)
	return ""
}

// nextPatch returns the patch release that follows a version.
func nextPatch(t *testing.T, version string) string {
	t.Helper()
	var major, minor, patch int
	if _, err := fmt.Sscanf(version, "v%d.%d.%d", &major, &minor, &patch); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("v%d.%d.%d", major, minor, patch+1)
}
