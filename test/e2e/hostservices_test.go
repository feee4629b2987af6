package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestHostServices runs clusters on hosts with Debian's firewalld, NetworkManager and systemd-networkd. m1 is the
// control plane node, and its firewalld is stopped during the first apply. m2 is the worker.
func TestHostServices(t *testing.T) {
	f := newFixture(t, "services", "firewalld", "netbase", "network-manager")
	up := machines.UpOptions{Count: 2, NamePrefix: "m", Hardware: machines.DefaultHardware()}
	if err := f.Up(t.Context(), up); err != nil {
		t.Fatal(err)
	}
	s := hostServices{newOperator(t, f, "")}
	for _, m := range s.names(t) {
		s.await(t, m, "firewalld and NetworkManager to run",
			"firewall-cmd --state && systemctl is-active NetworkManager")
	}
	s.on(t, "m1", "systemctl stop firewalld")
	s.configure(t, "network: {flannel: {backend: host-gw}}\n")
	s.runParts(t, s.part("fapolicyd", s.fapolicydBlocks), s.part("nm-cloud-setup", s.cloudSetupWarns))
	s.on(t, "m2", "firewall-cmd --zone=home --add-port=2222/tcp") // only until the next reload
	if s.runParts(t, s.part("create with host-gw", s.create)) {
		s.on(t, "m2", "firewall-cmd --zone=home --query-port=2222/tcp")
		s.runParts(t, s.part("host to Pod", s.hostReachesPod), s.part("NetworkManager", s.pluginIsUnmanaged),
			s.part("boot with firewalld", s.bootWithFirewalld))
	}
	s.runParts(t, s.part("reset", s.resetUndoes))

	s.configure(t, "network: {flannel: {directRouting: true}}\n"+
		"endpoint: {kind: keepalived, address: "+s.virtualIP(t)+"}\n")
	if s.runParts(t, s.part("create with directRouting", s.create)) {
		s.runParts(t, s.part("systemd-networkd", s.reconfigureNetworkd), s.part("VXLAN filter", s.filterVXLAN))
	}
}

// hostServices holds the parts of TestHostServices.
type hostServices struct{ operator }

// describeHostServices prints the state of the firewall and of the network services.
const describeHostServices = `exec 2>&1
ip -brief address; ip route; nmcli device; NetworkManager --print-config | grep unmanaged-devices
firewall-cmd --list-all; firewall-cmd --zone=trusted --list-sources; firewall-cmd --info-policy=kubewright-pods
nft list table inet firewalld | grep kubewright; tail -n 15 /var/log/firewalld | cut -c -400
journalctl -n 40 -u NetworkManager -u systemd-networkd -u firewalld -u kubewright-endpoint-address | cut -c -250`

// part returns a part that logs the state of both hosts if it fails.
func (s hostServices) part(name string, run func(*testing.T)) part {
	return part{name, func(t *testing.T) {
		defer func() {
			if t.Failed() {
				for _, m := range s.names(t) {
					testlog.Printf(t, "the state of %s:\n%s", m, s.try(t, m, describeHostServices).Stdout)
				}
			}
		}()
		run(t)
	}}
}

// await runs a command on a machine until it succeeds, for at most 45 seconds.
func (s hostServices) await(t *testing.T, machine, what, command string) {
	t.Helper()
	if err := poll(t, 45*time.Second, what, func() error {
		r, err := s.Run(t.Context(), machine, command)
		if err == nil && r.ExitCode != 0 {
			err = fmt.Errorf("on %s: %s: exit code %d\n%s%s", machine, command, r.ExitCode, r.Stdout, r.Stderr)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
}

func (s hostServices) configure(t *testing.T, more string) {
	t.Helper()
	s.write(t, filepath.Join(s.dir, "cluster.yaml"),
		s.fileWith(t, map[string]string{"control-plane": "m1", "worker": "m2"})+more)
}

// finding returns the plan's finding that mentions a text, or the zero value if there is none.
func (s hostServices) finding(t *testing.T, text string) plan.Finding {
	t.Helper()
	r := s.run(t, "plan", "--output", "json")
	var p struct{ Problems []plan.Finding }
	if err := json.Unmarshal([]byte(r.stdout), &p); err != nil {
		t.Fatalf("cannot parse the plan: %v\n%s%s", err, r.stdout, r.stderr)
	}
	testlog.Printf(t, "the plan's findings: %q", p.Problems)

	for _, f := range p.Problems {
		if strings.Contains(f.Message, text) {
			return f
		}
	}
	return plan.Finding{}
}

// fapolicydBlocks uses a dummy unit, because the real fapolicyd would watch the kernel that all machines share.
func (s hostServices) fapolicydBlocks(t *testing.T) {
	s.on(t, "m2", `printf '[Service]\nExecStart=/bin/sleep infinity\n' >/run/systemd/system/fapolicyd.service && `+
		"systemctl daemon-reload && systemctl start fapolicyd && mkdir /etc/fapolicyd")
	defer s.try(t, "m2", "systemctl stop fapolicyd")

	compile := func(rules ...string) {
		s.on(t, "m2", "cat >/etc/fapolicyd/compiled.rules <<'END'\n"+strings.Join(rules, "\n")+"\nEND")
	}
	const deny = "deny_audit perm=any pattern=ld_so : all"
	compile("allow perm=any uid=0 trust=1 : all", deny)
	f := s.finding(t, "fapolicyd")
	if !f.Blocks() {
		t.Fatalf("fapolicyd does not block the host: %+v", f)
	}
	compile(append(regexp.MustCompile(`allow perm=[^"]+`).FindAllString(f.Remedy, -1), deny)...)
	if f := s.finding(t, "fapolicyd"); f.Message != "" {
		t.Errorf("with the rules of the remedy, the plan still reports: %s", f)
	}
}

func (s hostServices) cloudSetupWarns(t *testing.T) {
	s.on(t, "m2", `printf '[Timer]\nOnBootSec=1d\n[Install]\nWantedBy=timers.target\n' `+
		">/etc/systemd/system/nm-cloud-setup.timer && systemctl enable nm-cloud-setup.timer")
	const remedy = "systemctl disable --now nm-cloud-setup.timer"
	if f := s.finding(t, "nm-cloud-setup"); f.Blocks() || !strings.Contains(f.Remedy, remedy) {
		t.Errorf("got %+v, want a warning with the remedy %q", f, remedy)
	}
	s.on(t, "m2", "systemctl disable nm-cloud-setup.timer")
}

func (s hostServices) create(t *testing.T) {
	s.must(t, "apply", "--yes")
	s.nothing(t, "after the first apply")
}

// hostReachesPod connects from the control plane host to a Pod on the worker, as the API server does for webhooks.
func (s hostServices) hostReachesPod(t *testing.T) {
	s.kube(t, "run web --image="+s.testserver(t, "m2")+
		` --overrides='{"spec": {"nodeName": "m2"}}' -- serve 8080`)
	s.kube(t, "wait pod/web --for=condition=Ready --timeout=60s")
	connect := "timeout 3 bash -c 'echo >/dev/tcp/" + s.addressOfPod(t, "web") + "/8080'"
	s.await(t, "m1", "the Pod to answer", connect)

	s.on(t, "m2", "firewall-cmd --add-port=7777/tcp && firewall-cmd --policy=kubewright-pods "+
		`--remove-rich-rule='rule family="ipv4" destination address="10.244.0.0/16" accept'`)
	if s.try(t, "m1", connect).ExitCode == 0 {
		t.Error("the Pod answers without the policy's rule, so the test proves nothing")
	}
	s.must(t, "apply", "--yes")
	s.await(t, "m1", "the Pod to answer again", connect)
	if s.try(t, "m2", "firewall-cmd --query-port=7777/tcp && firewall-cmd --remove-port=7777/tcp").ExitCode != 0 {
		t.Error("repairing the policy discarded the user's runtime rule")
	}
}

// deviceStates returns NetworkManager's device list, with two temporary bridges: flannel.9, which matches a pattern of
// the plugin, and site0, which NetworkManager must manage.
func (s hostServices) deviceStates(t *testing.T) string {
	t.Helper()
	const list = "nmcli --terse --fields DEVICE,STATE device"
	defer s.try(t, "m2", "ip link delete flannel.9; ip link delete site0")
	for i, name := range []string{"flannel.9", "site0"} {
		s.on(t, "m2", fmt.Sprintf(
			"ip link add %s type bridge && ip address add 192.0.2.%d/32 dev %[1]s && ip link set %[1]s up", name, i+1))
	}
	s.await(t, "m2", "NetworkManager to manage site0", list+" | tee /dev/stderr | grep -q site0:connected")
	return s.on(t, "m2", list)
}

// pluginIsUnmanaged also checks eth0, which the machine's own configuration lists as unmanaged.
func (s hostServices) pluginIsUnmanaged(t *testing.T) {
	mentions(t, s.deviceStates(t), "cni0:unmanaged", "flannel.9:unmanaged", "eth0:unmanaged")
}

// bootWithFirewalld restarts m1, whose firewalld then starts with the rules that apply wrote while it was stopped.
func (s hostServices) bootWithFirewalld(t *testing.T) {
	if s.try(t, "m1", "systemctl is-active firewalld").ExitCode == 0 {
		t.Error("apply started firewalld")
	}
	s.machines(t, "restart", "m1")
	s.await(t, "m1", "firewalld to run", "firewall-cmd --state")
	mentions(t, s.on(t, "m1", "firewall-cmd --policy=kubewright-pods --list-rich-rules"), "10.244.0.0/16")
	s.awaitHealth(t, true)
	s.on(t, "m2", "timeout 3 bash -c 'echo >/dev/tcp/"+s.address(t, "m1")+"/6443'")
	s.nothing(t, "after firewalld started")
}

func (s hostServices) resetUndoes(t *testing.T) {
	const process = "systemctl show --property=InvocationID NetworkManager"
	before := s.on(t, "m2", process)
	s.must(t, "reset", "--all", "--yes")

	for _, m := range s.names(t) {
		if left := s.on(t, m, `set -e
ip route show root 10.244.0.0/16
find /etc/firewalld /etc/NetworkManager -name '*kubewright*'
firewall-cmd --policy=kubewright-pods --list-rich-rules
for mode in "" --permanent; do
  firewall-cmd $mode --zone=public --list-ports
  firewall-cmd $mode --zone=trusted --list-sources
done`); left != "" {
			t.Errorf("reset left on %s:\n%s", m, left)
		}
	}

	if s.on(t, "m2", process) != before {
		t.Error("reset restarted NetworkManager")
	}
	mentions(t, s.deviceStates(t), "flannel.9:connected", "eth0:unmanaged")
}

// reconfigureNetworkd makes systemd-networkd configure eth0 again on both nodes, as "netplan apply" does. That removes
// flannel's direct routes and the virtual IP. On local machines, a restart of the service alone removes neither.
func (s hostServices) reconfigureNetworkd(t *testing.T) {
	const route = `ip route | tee /dev/stderr | grep -q '^10\.244\..* via .* dev eth0'`
	for _, m := range s.names(t) {
		s.await(t, m, "a direct route to the other node's Pods", route)
		s.on(t, m, "systemctl restart systemd-networkd && networkctl reconfigure eth0")
		s.await(t, m, "systemd-networkd to remove the route", "! { "+route+"; }")
	}

	s.await(t, "m1", "keepalived to restore the virtual IP", "ip -brief address | grep -F "+s.virtualIP(t)+"/32")
	s.await(t, "m2", "the API to answer at the virtual IP",
		"kubectl --kubeconfig /etc/kubernetes/kubelet.conf --request-timeout 3s get --raw /readyz")
	s.statusUntil(t, "the lost routes of both nodes", func(now status.Status) bool {
		hosts := map[string]bool{}
		for _, f := range now.Findings {
			if strings.Contains(f.Message, "flannel's direct routes") {
				hosts[f.Host] = true
			}
		}
		return !now.Healthy && hosts["m1"] && hosts["m2"]
	})

	s.must(t, "apply", "--yes")
	for _, m := range s.names(t) {
		s.await(t, m, "the route to return", route)
	}
	s.awaitHealth(t, true)
}
