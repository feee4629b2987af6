package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// unchangedBehaviour returns the checks that must pass both before and after an adoption.
func (k kubeadmCluster) unchangedBehaviour() []part {
	parts := []part{{"data", k.checkData}, {"old credentials", k.checkOldCredentials}, {"nodes", k.checkNodes}}
	if k.customized {
		parts = append(parts, part{"manual edits", k.checkManualEdits})
	}
	return parts
}

func (k kubeadmCluster) checkData(t *testing.T) {
	k.awaitWorkloads(t)
	k.succeedsSoon(t, "m1", kubectl+"exec ledger-0 -- cat /data/ledger | grep -x balance=42")
	mentions(t, k.kube(t, "get secret password -o jsonpath={.data.password} | base64 -d"), "from-before")
	if k.customized {
		mentions(t, k.etcdctl(t, "m1", "etcd", "get /registry/secrets/default/password"), "k8s:enc:aescbc:v1:")
	}
}

// checkOldCredentials uses the address, CA, certificate and tokens from before the adoption.
func (k kubeadmCluster) checkOldCredentials(t *testing.T) {
	mentions(t, k.on(t, k.site, "kubectl auth can-i '*' '*'"), "yes")
	for _, kind := range []string{"bound", "legacy"} {
		k.on(t, k.site, "kubectl config set-credentials "+kind+" --token=$(cat "+kind+".token)")
		mentions(t, k.on(t, k.site, "kubectl auth whoami --user="+kind), "system:serviceaccount:default:deployer")
	}
}

// reachAgent returns a script that reads the logs of the agent on a node, and runs a command in it.
func reachAgent(kubectl, node, command string) string {
	return "pod=$(" + kubectl + "get pods -o name -l app=agent --field-selector=status.phase=Running,spec.nodeName=" +
		node + ") && " + kubectl + "logs $pod | grep listening && " + kubectl + "exec $pod -- " + command
}

// checkNodes checks logs, exec, DNS, a Service and the registry mirror on each node.
func (k kubeadmCluster) checkNodes(t *testing.T) {
	for _, m := range k.nodes() {
		k.succeedsSoon(t, "m1", reachAgent(kubectl, m,
			"sh -c '/testserver connect ledger:8080 && /testserver connect intranet.example.test:5000'"))
		k.on(t, m, "crictl pull "+toolsImage)
	}
}

func (k kubeadmCluster) checkManualEdits(t *testing.T) {
	for _, m := range k.planes {
		k.succeedsSoon(t, k.site, k.asRobot(t, m))
		k.kube(t, "--server=https://"+k.address(t, m)+":6443 create service nodeport low --tcp=80 --node-port=20080")
		k.kube(t, "delete service low")
	}
	mentions(t, k.kube(t, "exec ledger-0 -- /testserver resolve 10.96.0.10 printer.example.test."), "192.0.2.7")
	mentions(t, k.kube(t, "get nodes m4 m5 -o jsonpath='{.items[*].status.capacity.pods}'"), "110 50")
}

// managedAt returns the checks of a cluster that Kubewright manages.
func (k kubeadmCluster) managedAt(version string) []part {
	return append(k.unchangedBehaviour(), part{"software", func(t *testing.T) {
		for _, m := range k.nodes() {
			node := k.kube(t, "get node -o wide "+m)
			held := k.on(t, m, "apt-mark showhold")
			mentions(t, node, m+" Ready ", version, k.runtime+"://")
			mentions(t, held, "kubelet")
			if k.runtime == v1alpha1.Containerd {
				mentions(t, node, "containerd://2.")
				mentions(t, held, "containerd")
			} else {
				omits(t, held, "containerd")
			}
		}

		for _, m := range k.planes {
			mentions(t, k.kube(t, "--server=https://"+k.address(t, m)+":6443 get --raw /version"), version)
			mentions(t, k.on(t, m, "pgrep -a kube-apiserver"), "--kubelet-certificate-authority=")
		}

		mentions(t, k.kube(t, "-n kube-system get daemonset kube-proxy -o wide"), "kube-proxy:"+version)
		if k.calico {
			omits(t, k.kube(t, "-n kube-system get daemonset calico-node --show-managed-fields -o yaml"), "kubewright")
		} else {
			mentions(t, k.kube(t, "-n kube-flannel get daemonsets -o wide"), "flannel:own")
		}
		omits(t, k.kube(t, "-n kube-system get daemonset/kube-proxy deployment/coredns --show-managed-fields "+
			"-o jsonpath={..manager}"), "kubeadm")
	}}, part{"empty plan", func(t *testing.T) {
		k.nothing(t, "on the adopted cluster")
		k.must(t, "status")
	}})
}

// fingerprint returns the files, processes and API objects that a refusal or an abort must not change.
func (k kubeadmCluster) fingerprint(t *testing.T) (lines []string) {
	t.Helper()
	const script = `set -e
find /etc -printf '%p %y %m %u %l\n'
find /etc /var/lib/kubelet/{pki,*.yaml,*.env} -type f -exec sha256sum {} +
find /usr/local/bin /opt ! -type d -printf '%p %s %T@\n'
apt-mark showhold; systemctl show -p MainPID kubelet containerd crio cri-docker; crictl pods -q --state ready`
	for _, m := range k.nodes() {
		for line := range strings.SplitSeq(k.on(t, m, script), "\n") {
			lines = append(lines, m+" "+line)
		}
	}

	lines = append(lines, strings.Fields(k.kube(t, "-n kube-system get configmaps,services,clusterrolebindings "+
		"-o jsonpath='{range .items[*]}{.kind}/{.metadata.name}@{.metadata.resourceVersion} {end}'"))...)
	slices.Sort(lines)
	return lines
}

// changesNothing checks that an action leaves the fingerprint unchanged.
func (k kubeadmCluster) changesNothing(t *testing.T, action func()) {
	t.Helper()
	before := k.fingerprint(t)
	action()
	if changes := difference(before, k.fingerprint(t)); len(changes) > 0 {
		t.Errorf("the cluster has changed:\n%s", strings.Join(changes, "\n"))
	}
}

// refuses checks that a command fails, and gives all the reasons.
func (k kubeadmCluster) refuses(t *testing.T, args []string, reasons ...string) {
	t.Helper()
	r := k.run(t, args...)
	if r.code == 0 {
		t.Fatalf("kubewright %s succeeded:\n%s%s", strings.Join(args, " "), r.stdout, r.stderr)
	}
	mentions(t, r.stdout+r.stderr, reasons...)
}
