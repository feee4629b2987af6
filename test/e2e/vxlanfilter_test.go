package e2e

import (
	"testing"
)

// filterVXLAN checks the VXLAN filter of a cluster with direct routing, in which nothing else uses the tunnels.
func (s hostServices) filterVXLAN(t *testing.T) {
	s.kube(t, "run sender --image="+s.testserver(t, "m2")+
		` --overrides='{"spec": {"nodeName": "m2"}}' -- serve 8099`)
	s.kube(t, "wait pod/sender --for=condition=Ready --timeout=60s")

	// The Pod sends an empty broadcast frame with flannel's VNI. Its node then sends one too, and both have the same
	// path, so the Pod's frame has arrived or is lost once the node's is counted. Only the Pod's is over 500 bytes.
	send := func(padding string) string {
		return `bash -c 'printf "\x08\0\0\0\0\0\x01\0\xff\xff\xff\xff\xff\xff\x02\0\0\0\0\x09\x88\xb5%` + padding +
			`s" >/dev/udp/` + s.address(t, "m1") + `/8472'`
	}
	podFrameArrives := func() bool {
		const received = "cat /sys/class/net/flannel.1/statistics/rx_bytes"
		before := s.on(t, "m1", received)
		s.on(t, "m2", `nsenter --net --target "$(pgrep -of '[s]erve 8099')" `+send("900")+" && "+send("50"))
		growth := "[ $(($(" + received + ") - " + before + ")) -gt "
		s.await(t, "m1", "a frame to arrive", growth+"0 ]")
		return s.try(t, "m1", growth+"500 ]").ExitCode == 0
	}

	s.on(t, "m2", "nft delete table ip kubewright_vxlan")
	if !podFrameArrives() {
		t.Error("the Pod's frame is lost without the filter, so the test proves nothing")
	}
	mentions(t, s.run(t, "status").stdout, "missing: table ip kubewright_vxlan")

	// flannel adds such an entry for a Node with a public address. No route uses it, so nothing is sent there.
	s.on(t, "m1", "bridge fdb add 02:00:00:00:00:01 dev flannel.1 dst 192.0.2.1")
	mentions(t, s.run(t, "status").stdout, "Pod traffic from the nodes at 192.0.2.1 is dropped")

	s.must(t, "apply", "--yes")
	if podFrameArrives() {
		t.Error("a Pod can send to the VXLAN port of another node")
	}
	const allowed = "nft list set ip kubewright_vxlan nodes"
	mentions(t, s.on(t, "m1", allowed), "192.0.2.1")

	s.on(t, "m1", "bridge fdb add 02:00:00:00:00:02 dev flannel.1 dst 192.0.2.2")
	s.await(t, "m1", "the next node to be allowed without an apply", allowed+" | grep -F 192.0.2.2")
	mentions(t, s.on(t, "m1", "systemctl restart kubewright-vxlan && "+allowed), "192.0.2.1", "192.0.2.2")
	s.nothing(t, "after a node with a public address joined")
}
