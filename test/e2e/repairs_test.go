package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
)

// damage breaks something on a machine.
type damage struct {
	machine, command string
	// finding and remedy are parts of what status must report. If finding is empty, status is not checked.
	finding, remedy string
}

// TestRepairs breaks each kind of probe, follows the advice of status, and expects a healthy cluster.
func TestRepairs(t *testing.T) {
	_, o := newHosts(t, "repairs", 4)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1 m2 m3", "m4")+fmt.Sprintf(
		"endpoint: {kind: keepalived, address: %s, local: true}\n", o.virtualIP(t))+
		"addons: {metricsServer: {disabled: true}, nodeLocalDNS: {enabled: true}}\n")
	o.must(t, "apply", "--yes")
	o.nothing(t, "after apply")

	const apply = `Run "kubewright apply" to `
	suspendUnit := func(machine, unit string) damage {
		return damage{machine, "systemctl kill --signal=STOP " + unit, unit + " is suspended",
			apply + "restart " + unit}
	}
	suspendPod := func(machine, name string) damage {
		return damage{machine, "kill -STOP $(pgrep -x " + name[:min(len(name), 15)] + ")", name + " is suspended",
			apply + "restart " + name}
	}
	repairs := func(all ...damage) func(*testing.T) { return func(t *testing.T) { o.repairedByApply(t, all) } }
	o.inSequence(t,
		part{"suspended services", repairs(
			damage{"m4", "kill -STOP $(pgrep -x kubelet)", "kubelet.service is suspended",
				apply + "restart kubelet.service"},
			suspendUnit("m2", "kubewright-endpoint.service"), suspendUnit("m3", "kubewright-endpoint-address.service"),
			suspendUnit("m1", "kubewright-dns-cache.service"))},
		part{"suspended static Pods and local proxy", repairs(suspendPod("m1", "kube-scheduler"),
			suspendUnit("m4", "kubewright-endpoint.service"),
			suspendPod("m2", "kube-controller-manager"), suspendPod("m3", "kube-apiserver"))},
		part{"suspended etcd", repairs(suspendPod("m3", "etcd"))},
		part{"stopped services and lost rules", repairs(
			damage{"m4", "systemctl stop kubelet && ln -sf /dev/null /etc/systemd/system/kubelet.service && " +
				"systemctl daemon-reload", "kubelet.service is inactive", apply + "start kubelet.service"},
			damage{"m2", "systemctl stop kubewright-renewal.timer", "kubewright-renewal.timer is not active",
				apply + "enable it"},
			damage{"m3", `nft delete table $(nft list tables | awk '/kubewright.*dns/ {print $2, $3; exit}')`,
				"nftables rules were flushed", apply + "load the nftables rules again"},
			damage{"m1", `ip address del $(ip -o -4 address show dev lo | awk '/ 169\.254\./ {print $4; exit}') dev lo`,
				"was deleted from lo", apply + "add the address again"})},
		part{"unknown kubelet flag", o.passUnknownKubeletFlag},
		part{"changed inputs", o.changeInputs},
		part{"deleted credentials", repairs(
			damage{machine: "m2", command: "rm -r /etc/kubernetes/pki"},
			damage{machine: "m4", command: "systemctl stop kubelet && crictl --timeout 1m rmp --all --force; " +
				"systemctl stop containerd && rm -r /etc/kubernetes/kubelet.conf " +
				"/var/lib/kubelet/pki /var/lib/containerd"})},
		part{"deleted administrators' binding", repairs(
			damage{machine: "m1", command: kubectl + "delete clusterrolebinding kubeadm:cluster-admins --wait=false"})},
	)
}

// statusTextUntil runs status until its result is accepted, for at most 90 seconds.
func (o operator) statusTextUntil(t *testing.T, what string, accepted func(text string, code int) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	if err := machines.Wait(ctx, what, func(context.Context) error {
		r := o.run(t, "status")
		if !accepted(strings.Join(strings.Fields(r.stdout), " "), r.code) {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

func (o operator) statusRecovers(t *testing.T) {
	t.Helper()
	o.statusTextUntil(t, "a healthy cluster", func(text string, code int) bool {
		return code == 0 && !strings.Contains(text, "no longer written")
	})
}

// repairedByApply causes damage, expects status to advise apply, and follows that advice.
func (o operator) repairedByApply(t *testing.T, all []damage) {
	t.Helper()
	for _, d := range all {
		o.on(t, d.machine, d.command)
	}

	if all[0].finding != "" {
		o.statusTextUntil(t, "status to report the damage and its remedy", func(text string, _ int) bool {
			return !slices.ContainsFunc(all, func(d damage) bool {
				return !strings.Contains(text, d.finding) || !strings.Contains(text, d.remedy)
			})
		})
	}

	r := o.run(t, "apply", "--yes")
	if r.code != 0 {
		t.Fatalf("apply exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}

	for _, d := range all {
		if _, restart, hangs := strings.Cut(d.remedy, " to restart "); hangs { // the plan must announce the restart
			mentions(t, r.stdout+r.stderr, "if it is still unhealthy after", ": restart "+restart)
		}
	}
	o.statusRecovers(t)
}

// passUnknownKubeletFlag expects each command to name the user's file and the flag, and follows the advice.
func (o operator) passUnknownKubeletFlag(t *testing.T) {
	const cause = "--network-plugin is set in /etc/default/kubelet"
	o.on(t, "m4", "echo KUBELET_EXTRA_ARGS=--network-plugin=cni >/etc/default/kubelet; systemctl restart kubelet; true")
	o.statusTextUntil(t, "status to name the file and the flag", func(text string, code int) bool {
		return code != 0 && strings.Contains(text, cause) &&
			strings.Contains(text, "Remove or correct --network-plugin in /etc/default/kubelet")
	})

	for _, args := range [][]string{{"doctor"}, {"apply", "--yes"}} {
		r := o.run(t, args...)
		if mentions(t, r.stdout+r.stderr, cause); r.code == 0 {
			t.Errorf("%s succeeds although the kubelet is down", args[0])
		}
	}
	o.on(t, "m4", ": >/etc/default/kubelet; systemctl daemon-reload; systemctl restart kubelet.service")
	o.statusRecovers(t)
}

// changeInputs changes files that processes opened at startup, and expects apply to restart exactly those processes.
func (o operator) changeInputs(t *testing.T) {
	const log, server = "/var/log/kubernetes/audit/audit.log", "crictl ps -q --name '^kube-apiserver$'"
	o.on(t, "m1", "rm "+log)
	o.statusTextUntil(t, "status to warn of the audit log", func(text string, code int) bool {
		return code == 0 && strings.Contains(text, log+" is no longer written")
	})
	o.on(t, "m2", "echo '# edited' >>/etc/kubernetes/audit-policy.yaml")
	o.on(t, "m4", "echo >>/etc/ssl/certs/ca-certificates.crt")
	want := []string{"m1 pod-inputs kube-apiserver", "m2 file /etc/kubernetes/audit-policy.yaml",
		"m2 pod-inputs kube-apiserver", "m4 unit-inputs containerd.service"}
	if got := o.plan(t).changes(); !slices.Equal(got, want) {
		t.Errorf("the plan changes %q; want %q", got, want)
	}

	before := map[string]string{}
	for _, m := range []string{"m1", "m2", "m3"} {
		before[m] = o.on(t, m, server)
	}

	o.must(t, "apply", "--yes")
	for m, was := range before {
		if restarted := o.on(t, m, server) != was; restarted != (m != "m3") {
			t.Errorf("the API server of %s was restarted: %t", m, restarted)
		}
	}
	o.on(t, "m1", "test -s "+log)
	o.statusRecovers(t)
}
