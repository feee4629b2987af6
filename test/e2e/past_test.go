package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
)

// aptInstall installs packages on a machine. It downloads them on the workstation, because the machines cannot reach
// any package repository.
func (f fixture) aptInstall(t *testing.T, machine string, packages ...string) {
	t.Helper()
	dir := t.TempDir()
	status := filepath.Join(dir, "status")
	if err := os.WriteFile(status, []byte(f.on(t, machine, "cat /var/lib/dpkg/status")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	must(t, "apt-get", append([]string{"install", "--yes", "--download-only", "--no-install-recommends",
		"-o", "Dir::State::status=" + status, "-o", "Dir::State::extended_states=" + status + ".auto",
		"-o", "Dir::Cache=" + dir, "-o", "Dir::Cache::archives=" + dir}, packages...)...)
	f.copyTo(t, machine, dir, "/var/tmp/debs")
	f.on(t, machine, "DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends "+
		"-o Dpkg::Options::=--force-confnew /var/tmp/debs/*.deb && rm -r /var/tmp/debs")
}

// mentions reports an error for each part that text lacks, ignoring line wrapping. The test continues.
func mentions(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), part) {
			t.Errorf("%q is not in:\n%s", part, text)
		}
	}
}

// succeedsSoon reports an error unless a command succeeds on a machine within two minutes. The test continues.
func (f fixture) succeedsSoon(t *testing.T, machine, command string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := machines.Wait(ctx, command, func(context.Context) error {
		if r := f.try(t, machine, command); r.ExitCode != 0 {
			return errors.New(r.Stdout + r.Stderr)
		}
		return nil
	}); err != nil {
		t.Errorf("on %s: %v", machine, err)
	}
}

// TestPastIsTold checks that the plan reports conflicts with software on a host that Kubewright must not remove, and
// that the suggested fixes work.
func TestPastIsTold(t *testing.T) {
	_, o := newHosts(t, "told", 2)
	file := o.fileOf(t, "m1", "m2")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file)
	// The plan connects to the port. A service that exits would reach its start limit, which closes the socket.
	o.on(t, "m1", "systemd-run --unit=squatter --socket-property=ListenStream=6443 sleep 1h")
	o.on(t, "m2", `set -e
systemd-run --unit=k0sworker sleep 1h
systemd-run --unit=snap.docker.dockerd.service sleep 1h
systemd-run --unit=docker --socket-property=ListenStream=/run/docker.sock true
ip link set eth0 mtu 1300
rm -f /etc/resolv.conf; echo nameserver 127.0.0.1 >/etc/resolv.conf
rm -f /var/lib/dbus/machine-id
echo `+o.on(t, "m1", "cat /etc/machine-id")+" | tee /etc/machine-id /var/lib/dbus/machine-id")
	told := []string{"6443/tcp by systemd", "docker.socket, k0sworker.service, snap.docker.dockerd.service",
		"the same /etc/machine-id", "network.mtu: 1250"}
	said := o.run(t, "plan").stdout
	mentions(t, said, append(told, "List name servers with non-loopback addresses in addons.coreDNS.upstream")...)
	if r := o.run(t, "apply", "--yes"); r.code == 0 {
		t.Errorf("apply succeeds:\n%s", r.stdout)
	}
	o.diagnosed(t, map[string]string{"ports are taken": "m1"})
	for _, m := range o.names(t) {
		o.on(t, m, "test ! -e /var/lib/kubewright/identity.json")
	}

	o.on(t, "m1", "systemctl stop squatter.socket squatter.service")
	o.on(t, "m2", "systemctl stop k0sworker snap.docker.dockerd.service docker.socket && "+
		regexp.MustCompile(`rm [^,]*-setup`).FindString(strings.Join(strings.Fields(said), " ")))
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file+"network: {mtu: 1250}\n")
	said = o.must(t, "plan")
	for _, part := range told {
		if strings.Contains(said, part) {
			t.Errorf("after the fixes, the plan still says %q", part)
		}
	}

	// As with Vagrant: hosts are addressed by name, and all have the same address on the interface of the default
	// route.
	config := ""
	for _, m := range o.names(t) {
		o.on(t, m, "ip link add nat0 type bridge && ip address add 10.0.2.15/24 dev nat0 && ip link set nat0 up && "+
			"ip route add ${SSH_CLIENT%% *} $(ip route show default | cut -d ' ' -f 2-5) && "+
			"ip route flush exact 0/0 && ip route add default via 10.0.2.2 dev nat0")
		config += "Host " + m + ".test\n  HostName " + o.address(t, m) + "\n"
		file = strings.Replace(file, o.address(t, m)+",", m+".test,", 1)
	}
	o.write(t, filepath.Join(o.home, ".ssh", "config"), config)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file)
	mentions(t, o.must(t, "plan", "--output", "json"), "--node-ip="+o.address(t, "m1"), "--node-ip="+o.address(t, "m2"))
}

// hardenedPast sets up a host that was hardened, ran Docker, and has swap that it cannot turn off. At boot it is
// renamed and gets /etc/hosts from a template, as with cloud-init.
const hardenedPast = `set -e
for dir in /opt /usr/local /var/lib; do echo "$dir $dir none bind,noexec,nosuid" >>/etc/fstab; mount $dir; done
echo 'net.ipv4.ip_forward = 0' >>/etc/sysctl.conf
rm -rf /var/log/journal
mkdir -p /etc/cni/net.d
echo '{"cniVersion": "0.3.1", "name": "multus-cni-network", "type": "multus"}' >/etc/cni/net.d/00-multus.conf
nft add table ip filter
nft 'add chain ip filter FORWARD { type filter hook forward priority 0; policy drop; }'
mkdir -p /etc/cloud/templates
echo 'manage_etc_hosts: true' >/etc/cloud/cloud.cfg
cp /etc/hosts /etc/cloud/templates/hosts.debian.tmpl
printf 'Filename Type Size Used Priority\nnone virtual 1048576 0 0\n' >/root/swaps
cat >/etc/systemd/system/past.service <<END
[Unit]
Before=kubelet.service
[Service]
Type=oneshot
ExecStart=hostname other
ExecStart=cp /etc/cloud/templates/hosts.debian.tmpl /etc/hosts
ExecStart=umount /proc/swaps
ExecStart=mount --bind /root/swaps /proc/swaps
[Install]
WantedBy=multi-user.target
END
systemctl enable --now past`

// TestHostsWithAPast builds a cluster on hosts that were previously used for other purposes, makes further changes to
// them, and resets them.
func TestHostsWithAPast(t *testing.T) {
	f, o := newHosts(t, "past", 3)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1", "m2 m3")+
		"kubelet: {evictionHard: {memory.available: 50Mi}}\n")
	site := o.address(t, "m1") // runs the site's DNS server

	// Disable forwarding within a zone, as in firewalld before 1.0.
	o.aptInstall(t, "m1", "firewalld", "netbase", "systemd-resolved", "dnsmasq-base")
	o.on(t, "m1", `set -e
firewall-offline-cmd --zone=internal --add-interface=eth0
firewall-offline-cmd --zone=internal --add-service=dns
sed '/<forward/d' /usr/lib/firewalld/zones/trusted.xml >/etc/firewalld/zones/trusted.xml
systemctl restart firewalld systemd-resolved
systemd-run dnsmasq -k --no-resolv --bind-interfaces --listen-address=`+site+
		" --local=/test/ --address=/wild.test/127.0.0.9 --host-record=outside.test,"+site)
	o.aptInstall(t, "m2", "ufw", "dnsmasq-base")
	o.on(t, "m2", `set -e
ufw logging off; ufw allow 22/tcp; ufw --force enable
echo server=`+site+` >/etc/dnsmasq.conf
rm -f /etc/resolv.conf; printf 'nameserver 127.0.0.1\nsearch wild.test tame.test\n' >/etc/resolv.conf
systemd-run dnsmasq -k --bind-interfaces --listen-address=127.0.0.1`)
	o.succeedsSoon(t, "m2", "getent hosts outside.test")
	o.on(t, "m3", "systemctl enable nftables\n"+hardenedPast)
	traces := func() string {
		return o.on(t, "m1", "firewall-cmd --list-all-zones") + "\n" + o.on(t, "m2", "ufw show added") + "\n" +
			o.on(t, "m3", "cat /etc/sysctl.conf; find /opt /usr/local/bin; findmnt -no TARGET -T /usr/local/bin")
	}
	before := traces()

	mentions(t, o.must(t, "plan", "--full"), "search domain wild.test resolves every name",
		"/opt/cni is on a file system", "emptyDir")
	o.must(t, "apply", "--yes")
	o.nothing(t, "after apply")
	image := o.testserver(t, "m2", "m3")
	o.on(t, "m1", "cat <<'END' | "+kubectl+"apply -f -\n"+strings.ReplaceAll(eachNode, "IMAGE", image)+"END")
	works := func(t *testing.T) {
		t.Helper()
		o.reached(t)
		o.succeedsSoon(t, "m1", "set -e; pods=$("+kubectl+"get pod -l app=each -o name); for pod in $pods; do "+
			"for to in outside.test:22 kubernetes.default:443; do "+
			kubectl+"exec $pod -- /testserver connect $to; done; done")
	}
	works(t)

	t.Run("settings", func(t *testing.T) {
		mentions(t, o.on(t, "m3", "grep 'open files' /proc/$(pgrep -xo pause)/limits; stat -c %A /var/log/journal;"+
			"sysctl --system >/dev/null; sysctl net.ipv4.ip_forward; nft list chain ip filter FORWARD; "+
			"findmnt -no VFS-OPTIONS /opt/cni; ls /etc/cni/net.d"), "00-multus.conf.aside-",
			"open files 1024 ", "drwxr-sr-x", "ip_forward = 1", "policy drop", "nosuid")
		mentions(t, o.on(t, "m2", "cat /proc/$(pgrep -xo testserver)/root/etc/resolv.conf"), "cluster.local tame.test")
		mentions(t, o.kube(t, "get --raw /api/v1/nodes/m2/proxy/configz"), `"50Mi"`, `"nodefs.available":"10%"`)
	})
	t.Run("VXLAN is lost", func(t *testing.T) {
		o.on(t, "m3", "nft 'add table inet lossy; add chain inet lossy in { type filter hook input priority -300; }; "+
			"add rule inet lossy in udp dport 8472 drop'")
		mentions(t, o.run(t, "status").stdout, "Pods on this node cannot reach Pods on", "UDP port 8472")
		o.on(t, "m3", "nft delete table inet lossy")
	})
	t.Run("rules are flushed", func(t *testing.T) {
		// Processes that have just started get a grace period to write their rules, so wait until it is over.
		o.succeedsSoon(t, "m3", "pgrep --older 31 kube-proxy && pgrep --older 31 flanneld")
		answers := o.hostPort(t, "m3", image)
		o.on(t, "m3", "systemctl start nftables && echo 'net.ipv4.ip_forward = 0' >>/etc/sysctl.conf")
		mentions(t, o.must(t, "plan", "--full"), "restart of flannel", "default/port-m3 were flushed")
		o.must(t, "apply", "--yes")
		mentions(t, o.on(t, "m3", "sysctl --system >/dev/null; sysctl net.ipv4.ip_forward; "+
			"sed -i '0,/ip_forward = 0/{//d}' /etc/sysctl.conf"), "ip_forward = 1")
		answers()
		o.kube(t, "delete pod port-m3 --grace-period=1")
		o.succeedsSoon(t, "m3", "nft list table ip kube-proxy && nft list table ip flannel-ipv4 | grep masquerade")
		works(t)
	})
	t.Run("Debian's containerd comes and goes", func(t *testing.T) {
		const pod = "pgrep -xo testserver"
		was := o.on(t, "m2", pod)
		o.aptInstall(t, "m2", "containerd")
		o.must(t, "apply", "--yes")
		if got := o.on(t, "m2", "ps -C containerd -o args="); got != "/usr/local/bin/containerd" {
			t.Errorf("the running containerd processes are %s", got)
		}

		o.on(t, "m2", "dpkg --purge containerd runc")
		o.must(t, "apply", "--yes")
		works(t)
		if o.on(t, "m2", pod) != was {
			t.Error("the Pod was restarted")
		}
	})
	t.Run("boot", func(t *testing.T) {
		f.machines(t, "kill", "m3")
		f.machines(t, "start", "m3")
		works(t)
		mentions(t, o.on(t, "m3", "hostname; cat /proc/swaps"), "other", "virtual")
	})

	o.must(t, "reset", "--all", "--yes")
	if after := traces(); after != before {
		t.Errorf("after reset: %q",
			difference(slices.Sorted(strings.Lines(before)), slices.Sorted(strings.Lines(after))))
	}
}
