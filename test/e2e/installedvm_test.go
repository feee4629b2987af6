package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// opsPassword is the password of the user ops on the disks that installers/build.sh makes, for SSH and for sudo.
const opsPassword = "ops"

// installedVM is a virtual machine that boots from a disk as an installer left it. It is connected to the bridge of an
// operator's local machines, and gets its address by DHCP.
type installedVM struct {
	o                      operator
	address, disk, console string
	// taps names the devices on the bridge, one for each network card.
	taps []string
	qemu *exec.Cmd
}

// newInstalledVM boots a copy of a layout's disk, and waits for its SSH server. It is stopped when the test ends.
func newInstalledVM(t *testing.T, o operator, layout string) *installedVM {
	t.Helper()
	gateway := netip.PrefixFrom(netip.MustParseAddr(o.address(t, "m1")), 24).Masked().Addr().Next()
	dir := t.TempDir()
	vm := &installedVM{o: o, address: gateway.Next().String(),
		disk: filepath.Join(dir, "disk"), console: filepath.Join(dir, "console")}
	must(t, "cp", "--sparse=always", strings.TrimSpace(must(t, "installers/build.sh", layout)), vm.disk)

	vm.taps = []string{"vm0"}
	if layout == "ubuntu" { // it bonds two cards
		vm.taps = append(vm.taps, "vm1")
	}
	for _, tap := range vm.taps {
		must(t, "nsenter", "--net="+o.network(), "sh", "-c",
			"ip tuntap add "+tap+" mode tap && ip link set "+tap+" master switch up")
	}
	serveTime(t, o.network(), gateway.String(), time.Now)
	// Like a home router without an uplink, dnsmasq leases the address, and is the name server.
	router := o.startInNetwork(t, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--leasefile-ro", "--no-resolv",
		"--no-hosts", "--interface=switch", "--bind-interfaces", "--address=/#/", "--dhcp-authoritative",
		"--dhcp-range="+vm.address+","+vm.address+",12h", "--dhcp-option=option:ntp-server,"+gateway.String())
	t.Cleanup(func() { kill(router) })

	t.Cleanup(func() {
		if t.Failed() {
			vm.describe(t)
		}
		kill(vm.qemu)
	})
	vm.powerOn(t)
	return vm
}

// startInNetwork starts a program in the network namespace of the operator's machines. It dies with the test.
func (o operator) startInNetwork(t *testing.T, command ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command("nsenter", append([]string{"--net=" + o.network()}, command...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	noError(t, cmd.Start())
	return cmd
}

// kill ends a program without letting it clean up.
func kill(cmd *exec.Cmd) {
	_ = cmd.Process.Kill() // it may have exited already
	_ = cmd.Wait()         // it exits by the signal
}

// powerOn starts the emulator, and waits for the SSH server.
func (vm *installedVM) powerOn(t *testing.T) {
	t.Helper()
	// Westmere has no fast string instructions, which the emulator runs one byte at a time. With cache=unsafe, each
	// write of the guest still reaches this computer's cache, and so survives the emulator.
	command := []string{"qemu-system-x86_64", "-accel", "tcg,thread=multi", "-cpu", "Westmere", "-smp", "2",
		"-m", "4096", "-nodefaults", "-display", "none", "-serial", "file:" + vm.console,
		"-drive", "if=virtio,format=raw,cache=unsafe,file=" + vm.disk}
	for i, tap := range vm.taps {
		const firstSlot = 3 // the layouts call the cards ens3 and ens4
		command = append(command, "-netdev", fmt.Sprintf("tap,id=%s,ifname=%[1]s,script=no,downscript=no", tap),
			"-device", fmt.Sprintf("virtio-net-pci,netdev=%s,addr=%d,romfile=", tap, firstSlot+i))
	}
	vm.qemu = vm.o.startInNetwork(t, command...)

	start := time.Now()
	wait(t, "the virtual machine's SSH server", func(context.Context) error {
		if r := run(t, "ssh-keyscan", "-T", "10", "-t", "ed25519", vm.address); r.stdout == "" {
			return errors.New("no host key; the console ends with:\n" + run(t, "tail", "-n", "5", vm.console).stdout)
		}
		return nil
	})
	testlog.Printf(t, "%5.1fs  until the virtual machine's SSH server responds", time.Since(start).Seconds())
}

// cutPower kills the emulator. The guest loses everything that it has not written to its disk.
func (vm *installedVM) cutPower() { kill(vm.qemu) }

// asOps runs a shell command as the user ops, whose key must have been authorized.
func (vm *installedVM) asOps(t *testing.T, stdin, command string) output {
	t.Helper()
	return runWith(t, stdin, "ssh", "-F", "none", "-o", "BatchMode=yes", "-o", "ConnectTimeout=60",
		"-o", "ServerAliveInterval=30", "-o", `UserKnownHostsFile="`+vm.o.home+`/.ssh/known_hosts"`,
		"-i", vm.o.IdentityFile(), "ops@"+vm.address, command)
}

// try runs a shell script as root. The script is an argument, because sudo-rs discards the input after the password.
func (vm *installedVM) try(t *testing.T, script string) output {
	t.Helper()
	quoted := strings.ReplaceAll(script, "'", `'\''`)
	return vm.asOps(t, opsPassword+"\n", "sudo -S sh -c 'PATH=/usr/local/bin:$PATH; "+quoted+"'")
}

// must is like try, but fails the test unless the script succeeds. It returns the standard output.
func (vm *installedVM) must(t *testing.T, script string) string {
	t.Helper()
	r := vm.try(t, script)
	if r.code != 0 {
		t.Fatalf("on the virtual machine: %s: exit code %d\n%s%s", script, r.code, r.stdout, r.stderr)
	}
	return strings.TrimSpace(r.stdout)
}

// loadImage loads the image of test/testserver with a command that reads an archive from its standard input.
func (vm *installedVM) loadImage(t *testing.T, load string) {
	t.Helper()
	if r := vm.asOps(t, must(t, buildProgram(t, "../testserver"), "image"), "cat >image.tar"); r.code != 0 {
		t.Fatalf("copying the image: exit code %d\n%s", r.code, r.stderr)
	}
	vm.must(t, fmt.Sprintf("%s <~ops/image.tar && rm ~ops/image.tar && sync", load))
}

// describe logs the state of the virtual machine.
func (vm *installedVM) describe(t *testing.T) {
	t.Helper()
	testlog.Print(t, "the end of the console:\n"+run(t, "tail", "-n", "40", vm.console).stdout)
	testlog.Print(t, vm.try(t, "systemctl --failed; crictl --timeout 1m ps -a; journalctl -n 20 -u kubewright-*; "+
		"journalctl -n 40 -u kubelet; tail -n 8 /var/log/containers/*").stdout)
}
