package e2e

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/lock"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestEvidence breaks a cluster in ways that Kubernetes does not notice. Its worker m3 is tainted, so that it has no
// Pod from which status could test the network.
func TestEvidence(t *testing.T) {
	_, o := newHosts(t, "evidence", 3)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), fileHeader+fmt.Sprintf(
		"- {name: m1, address: %s, roles: [control-plane]}\n- {name: m2, address: %s, roles: [worker]}\n"+
			"- {name: m3, address: %s, roles: [worker], taints: [{key: reserved, effect: NoSchedule}]}\n",
		o.address(t, "m1"), o.address(t, "m2"), o.address(t, "m3")))
	o.must(t, "apply", "--yes")
	o.testserver(t, "m2", "m3")

	o.runParts(t, part{"every node is tested", o.testsEveryNode}, part{"busy cluster", o.staysHealthyWhileBusy},
		part{"sandbox image", o.deleteSandboxImage}, part{"CNI plugin", o.deleteCNIPlugin},
		part{"harmless drift", o.warnsOfHarmlessDrift},
		part{"VPN", o.divertPodTraffic}, part{"no default route", o.deleteDefaultRoute},
		part{"frozen kube-proxy", o.freezeKubeProxy}, part{"kube-proxy cut off", o.cutOffKubeProxy},
		part{"rejected token", o.recreateProxyAccount}, part{"edited DaemonSet", o.excludeNodeFromProxy},
		part{"inherited proxy", o.inheritProxy}, part{"unknown cause", o.breakKubeletWithOwnProxy},
		part{"audit log", o.fillAuditDisk},
		part{"SSH port", o.takeSSHPort})
	o.nothing(t, "at the end")
}

// failsWith runs a command that must exit with 1 and print all the texts, and returns its output.
func (o operator) failsWith(t *testing.T, command string, texts ...string) string {
	t.Helper()
	r := o.run(t, strings.Fields(command)...)
	testlog.Print(t, r.stdout+r.stderr)
	if r.code != 1 {
		t.Errorf("%s exits with %d, want 1", command, r.code)
	}
	mentions(t, r.stdout, texts...)
	return r.stdout
}

// oneApplyRepairs expects an apply whose plan has the texts, and then a cluster that passes all tests.
func (o operator) oneApplyRepairs(t *testing.T, texts ...string) {
	t.Helper()
	out := o.must(t, "apply", "--yes")
	testlog.Print(t, out)
	mentions(t, out, texts...)
	o.nothing(t, "after the repair")
	o.statusRecovers(t)
	mentions(t, o.must(t, "status", "--probe"), "Test Service: passed")
}

func (o operator) testsEveryNode(t *testing.T) {
	const countEvents = "get events -A --no-headers | grep -c kubewright-test || true"
	before := o.kube(t, countEvents)
	out := o.must(t, "status")
	testlog.Print(t, out)
	mentions(t, out, "tested on 3 of 3 nodes: 3 reach other nodes, 3 the API, 3 DNS", "without a Pod")
	if strings.Contains(out, "node remove") {
		t.Error("status suggests removing the tainted node")
	}
	if after := o.kube(t, countEvents); after != before {
		t.Errorf("status has started test Pods: %s events before it, and %s after it", before, after)
	}
	mentions(t, o.must(t, "status", "--probe"), "3 of 3 nodes passed. Test Service: passed.")

	// A test that cannot run is not passed.
	o.kube(t, "-n kube-system create quota no-services --hard=services=0")
	defer o.kube(t, "-n kube-system delete quota no-services")
	o.failsWith(t, "status --probe", "Unknown:", "a new Service could not be tested", "quota")
}

// staysHealthyWhileBusy runs status while the only Pods of a node start and stop, and while a Deployment scales.
func (o operator) staysHealthyWhileBusy(t *testing.T) {
	o.kube(t, "create deployment busy --replicas=0 --image="+testImage+" -- /testserver serve 8080")
	defer o.kube(t, "delete deployment busy --cascade=foreground --timeout=2m")
	o.kube(t, `patch deployment busy -p '{"spec":{"template":{"spec":{"nodeName":"m3",`+
		`"terminationGracePeriodSeconds":1}}}}'`)
	for _, replicas := range []int{1, 0, 4, 1, 0, 1, 0} {
		o.kube(t, fmt.Sprint("scale deployment busy --replicas=", replicas))
		for range 3 {
			if s, printed := o.statusNow(t); !s.Healthy {
				t.Fatalf("status while a Deployment scales to %d: %s", replicas, printed)
			}
		}
	}
}

func (o operator) deleteSandboxImage(t *testing.T) {
	o.on(t, "m3", removeImage("registry.k8s.io/pause:"))
	o.failsWith(t, "status", "m3", "registry.k8s.io/pause", "kubewright apply")
	o.oneApplyRepairs(t)
}

// removeImage returns a script that removes all names of the first image whose name starts with a prefix.
func removeImage(prefix string) string {
	return `digest=$(ctr -n k8s.io images ls | awk 'index($1, "` + prefix + `") == 1 {print $3; exit}') && ` +
		`ctr -n k8s.io images ls | awk -v d="$digest" '$3 == d {print $1}' | xargs ctr -n k8s.io images rm`
}

func (o operator) deleteCNIPlugin(t *testing.T) {
	o.on(t, "m3", "rm /opt/cni/bin/flannel")
	o.failsWith(t, "status", "m3", "/opt/cni/bin/flannel", "kubewright apply")
	o.oneApplyRepairs(t)
}

// divertPodTraffic imitates a VPN client that takes all traffic but that of the local network.
func (o operator) divertPodTraffic(t *testing.T) {
	lan := netip.PrefixFrom(netip.MustParseAddr(o.address(t, "m3")), 24).Masked()
	defer o.statusRecovers(t)
	defer o.on(t, "m3", "ip rule del pref 5270; ip route flush table 52; ip link del vpn0")
	o.on(t, "m3", "ip link add vpn0 up type veth peer name vpn1 && ip link set vpn1 up && "+
		"ip address add 100.64.0.1/32 dev vpn0 && ip route add default dev vpn0 table 52 && "+
		"ip route add throw "+lan.String()+" table 52 && ip rule add pref 5270 lookup 52")

	o.kube(t, `-n kube-system create -f - <<'EOF'
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: unrelated}
spec: {podSelector: {matchLabels: {a: b}}}
EOF`)
	defer o.kube(t, "-n kube-system delete networkpolicy unrelated")

	const route = "the kernel's route is dev vpn0 table 52"
	o.failsWith(t, "status", "m3: the host cannot reach Pods on", route, `"ip rule"`)
	o.doctorNames(t, "a routing rule diverts Pod traffic", route)
	o.failsWith(t, "status --probe", "m3: the node failed its test: a new Pod cannot reach", "2 of 3 nodes passed")
}

func (o operator) deleteDefaultRoute(t *testing.T) {
	route := o.on(t, "m3", "ip route show default")
	// The workstation is in another subnet, so it needs a route of its own.
	o.on(t, "m3", "ip route add ${SSH_CLIENT%% *}"+strings.TrimPrefix(route, "default")+" && ip route del default")
	defer o.on(t, "m3", "ip route del 10.96.0.0/16; ip route add "+route)

	const advice = "ip route add 10.96.0.0/16 dev eth0"
	o.failsWith(t, "status", "m3: the host has no default route", advice)
	o.must(t, "apply", "--yes") // Pods work, so a change must not wait for the route
	o.on(t, "m3", advice)
	o.must(t, "status")
}

func (o operator) freezeKubeProxy(t *testing.T) {
	o.on(t, "m3", "pkill -STOP -x kube-proxy")
	o.failsWith(t, "status", "m3: Pod kube-system/kube-proxy-", "is suspended")
	o.failsWith(t, "status --probe", "m3: the node failed its test: it cannot reach a new Service",
		"Test Service: failed")
	o.oneApplyRepairs(t, "is suspended")
}

// cutOffProxy is a script that drops the packets of kube-proxy's connection to the API, and of each one that replaces
// it, until the process ends. Only a new Service shows that.
const cutOffProxy = `nft 'add table inet cut; add set inet cut ports { type inet_service; };
		add chain inet cut in { type filter hook input priority 0; }; add rule inet cut in tcp dport @ports drop'
pid=$(pgrep -x kube-proxy)
systemd-run --collect --unit=cut bash -c "while test -d /proc/$pid; do
	ss -Htnp | grep pid=$pid, | tr -s ' ' | cut -d' ' -f4 | sed 's/.*://' |
		xargs -r -I% nft add element inet cut ports { % }
	sleep 0.2
done; nft delete table inet cut"`

func (o operator) cutOffKubeProxy(t *testing.T) {
	for _, hosts := range [][]string{{"m3"}, {"m1", "m2", "m3"}} { // without a working node, there is no comparison
		for _, host := range hosts {
			o.on(t, host, cutOffProxy)
		}
		o.failsWith(t, "status --probe", "m3: the node failed its test: it cannot reach a new Service",
			`"kubewright apply" restarts it`, fmt.Sprintf("%d of 3 nodes passed", 3-len(hosts)))
		o.oneApplyRepairs(t, "failed its test")
	}
}

// warnsOfHarmlessDrift also holds the host's lock, as the timers do.
func (o operator) warnsOfHarmlessDrift(t *testing.T) {
	o.on(t, "m2", "chmod 640 /etc/systemd/system/kubelet.service")
	mentions(t, o.must(t, "status"), "configuration drift on m2", `"kubewright plan"`)
	o.on(t, "m2", "systemd-run --unit=holder flock "+lock.DefaultPath+" sleep 600")
	o.must(t, "status")
	o.on(t, "m2", "systemctl stop holder")
	o.must(t, "apply", "--yes")
	o.must(t, "status", "--fail-on", "warning")
}

func (o operator) recreateProxyAccount(t *testing.T) {
	o.kube(t, "-n kube-system delete serviceaccount kube-proxy")
	o.kube(t, "-n kube-system create serviceaccount kube-proxy")
	o.statusUntil(t, "the rejected tokens", func(s status.Status) bool { // API servers cache a success for 10 seconds
		return slices.ContainsFunc(s.Findings, func(f plan.Finding) bool {
			return f.Reason == condition.TokenRejected && f.Host == "m3"
		})
	})
	o.oneApplyRepairs(t, "rejects its ServiceAccount token")
}

func (o operator) excludeNodeFromProxy(t *testing.T) {
	o.kube(t, `-n kube-system patch daemonset kube-proxy --type=json `+
		`-p '[{"op":"remove","path":"/spec/template/spec/tolerations"}]'`)
	o.kube(t, "-n kube-system delete pod -l k8s-app=kube-proxy --field-selector spec.nodeName=m3")
	o.statusTextUntil(t, "the missing kube-proxy", func(text string, code int) bool {
		return code == 1 && strings.Contains(text, "kube-proxy") && strings.Contains(text, "m3")
	})
	o.oneApplyRepairs(t)
}

func (o operator) inheritProxy(t *testing.T) {
	o.on(t, "m3", "systemctl set-environment HTTPS_PROXY=http://127.0.0.1:9 https_proxy=http://127.0.0.1:9")
	defer o.on(t, "m3", "systemctl unset-environment HTTPS_PROXY https_proxy")
	o.on(t, "m3", "systemctl restart kubelet")
	o.statusRecovers(t)
	mentions(t, o.must(t, "status", "--probe"), "3 of 3 nodes passed")
}

// breakKubeletWithOwnProxy sets a proxy in a drop-in, which is the user's decision. No rule of doctor knows that cause.
func (o operator) breakKubeletWithOwnProxy(t *testing.T) {
	const dropIn = "/etc/systemd/system/kubelet.service.d/90-proxy.conf"
	const restart = " && systemctl daemon-reload && systemctl restart kubelet"
	defer o.statusRecovers(t)
	defer o.on(t, "m3", "rm "+dropIn+restart)
	o.on(t, "m3", `printf '[Service]\nEnvironment=HTTPS_PROXY=http://127.0.0.1:9\n' >`+dropIn+restart)

	o.eventually(t, "m3 to be NotReady", kubectl+"get node m3", "NotReady")
	o.failsWith(t, "doctor", "m3: unit kubelet.service", "proxyconnect")
}

func (o operator) fillAuditDisk(t *testing.T) {
	const dir = "/var/log/kubernetes/audit"
	defer o.statusRecovers(t)
	o.on(t, "m1", "mount -t tmpfs -o size=1m tmpfs "+dir+" && ! dd if=/dev/zero of="+dir+"/filler bs=64k count=32")
	defer o.on(t, "m1", "umount --lazy "+dir)
	o.failsWith(t, "status", "m1: ", dir, "is full")
}

func (o operator) takeSSHPort(t *testing.T) {
	defer o.statusRecovers(t)
	o.kube(t, "run git --image="+testImage+` --overrides='{"spec":{"nodeName":"m3","terminationGracePeriodSeconds":1,`+
		`"containers":[{"name":"git","image":"`+testImage+`","args":["serve","8080"],`+
		`"ports":[{"containerPort":8080,"hostPort":22}]}]}}'`)
	defer o.kube(t, "delete pod git --timeout=1m")
	o.kube(t, "wait --for=condition=Ready pod/git --timeout=1m")

	out := o.failsWith(t, "status", "m3", "default/git", "22")
	if strings.Contains(out, "node remove") || strings.Contains(out, "host is running and reachable") {
		t.Error("status gives the advice for a dead host, although the node is Ready")
	}
}
