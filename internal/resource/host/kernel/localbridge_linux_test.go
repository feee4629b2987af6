package kernel

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
)

func TestRaiseBridgeMTUReachesIntoPods(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("creating a network namespace requires root")
	}
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread and its namespace end with the goroutine
		done <- raiseMTUOfAPod()
	}()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func raiseMTUOfAPod() error {
	process := exec.Command("sleep", "60")
	process.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		return err
	}
	if err := process.Start(); err != nil {
		return err
	}
	defer func() { _ = errors.Join(process.Process.Kill(), process.Wait()) }()
	pod, err := netns.GetFromPid(process.Process.Pid)
	if err != nil {
		return err
	}
	defer func() { _ = pod.Close() }()

	attributes := func(name string, master int) netlink.LinkAttrs {
		a := netlink.NewLinkAttrs()
		a.Name = name
		a.MTU = 1420
		a.MasterIndex = master
		return a
	}
	bridge := &netlink.Bridge{LinkAttrs: attributes("cni0", 0)}
	if err := netlink.LinkAdd(bridge); err != nil {
		return err
	}
	inPod, err := netlink.NewHandleAt(pod)
	if err != nil {
		return err
	}
	defer func() { _ = inPod.Close() }()
	if err := errors.Join(
		netlink.LinkAdd(&netlink.Veth{LinkAttrs: attributes("port", bridge.Index), PeerName: "eth0",
			PeerNamespace: netlink.NsFd(pod)}),
		netlink.LinkAdd(&netlink.Veth{LinkAttrs: attributes("other", 0), PeerName: "eth0"}),
		Local{}.RaiseBridgeMTU("cni0", 1430),
		Local{}.RaiseBridgeMTU("cni0", 1400),
		Local{}.RaiseBridgeMTU("missing", 1500)); err != nil {
		return err
	}

	for name, want := range map[string]int{"cni0": 1430, "port": 1430, "other": 1420, "eth0": 1420} {
		if got, err := (Local{}).LinkMTU(name); err != nil || got != want {
			return fmt.Errorf("the node's %s has the MTU %d (%v); want %d", name, got, err, want)
		}
	}
	if eth0, err := inPod.LinkByName("eth0"); err != nil || eth0.Attrs().MTU != 1430 {
		return fmt.Errorf("the Pod's eth0 is %+v (%v); want the MTU 1430", eth0, err)
	}
	return nil
}
