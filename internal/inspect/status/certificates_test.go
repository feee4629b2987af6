package status

import (
	"errors"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func TestCertificateList(t *testing.T) {
	for name, breaks := range map[string]func(*world){
		"expired":     func(w *world) { w.certs["w1"][1].Until = statusNow },
		"unreadable":  func(w *world) { w.certs["w1"][1].Problem = "it holds no certificate" },
		"unreachable": func(w *world) { w.makeUnreachable("w1") },
	} {
		w := newWorld(t)
		breaks(w)
		w.look()
		if all := w.certificateList(""); all.Healthy || (all.Unknown["w1"] != "") != (name == "unreachable") {
			t.Errorf("%s: certificateList() = %+v; want it unhealthy, with w1 unknown only if unreachable", name, all)
		}

		one := w.certificateList("cp1")
		got := ""
		for _, c := range one.Certificates {
			got += c.UsedBy + ": " + c.RenewedBy + "; "
		}

		if !one.Healthy || got != "all: rotation; kubelet: kubelet; API server: timer; " {
			t.Errorf("%s: another host has %+v", name, one)
		}
	}
}

func TestWhyNoKeys(t *testing.T) {
	w := newWorld(t)
	w.makeUnreachable("cp1")
	w.hosts["cp2"] = facts.Host{}
	if err := whyNoKeys(w.cluster, w.hosts, w.missing); err != nil {
		t.Errorf("with a reachable control plane that has the keys: %v", err)
	}
	for _, c := range [][2]string{{"cp3", "is reachable: cp1: dialling"}, {"cp1", "does not exist yet"}} {
		w.hosts[c[0]] = facts.Host{}
		if err := whyNoKeys(w.cluster, w.hosts, w.missing); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("once %s is reachable without keys, whyNoKeys() = %v; want an error with %q", c[0], err, c[1])
		}
	}
}

func TestWhyNoKeysNamesAnUnreachableHostOnce(t *testing.T) {
	w := newWorld(t)
	w.makeUnreachable("cp1")
	failure := &ssh.Error{Host: "cp1", Address: "10.0.0.1:22", Reason: ssh.Unreachable, Err: errors.New("no route")}
	w.missing["cp1"] = ssh.WhyUnreachable("cp1", failure)
	w.hosts["cp2"] = facts.Host{}
	w.hosts["cp3"] = facts.Host{}

	const want = "no control plane that has the keys is reachable: cp1: 10.0.0.1:22: unreachable: no route"
	if err := whyNoKeys(w.cluster, w.hosts, w.missing); err == nil || err.Error() != want {
		t.Errorf("after the failure %q, whyNoKeys() = %v; want %s", failure, err, want)
	}
}
