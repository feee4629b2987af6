package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// fieldReports returns faults that users of other tools have reported, for a cluster with the worker m5 whose file has
// no addons section. Each part undoes its damage with defer, because t.Context is canceled before t.Cleanup runs.
func (o operator) fieldReports() []part {
	return []part{{"read-only kubelet directory", o.readOnlyKubeletDir},
		{"kubelet port rejected", o.rejectedKubeletPort},
		{"dead upstream name server", o.deadUpstream}, {"full run directory", o.fullRunDir},
		{"dangling resolv.conf", o.danglingResolvConf}, {"wrong VtepMAC", o.wrongVtepMAC}}
}

// failsAtOnce expects the first run of status to report an error.
func (o operator) failsAtOnce(t *testing.T, reason condition.Reason, texts ...string) {
	t.Helper()
	s, printed := o.statusNow(t)
	f := lists.First(s.Findings, func(f plan.Finding) bool { return f.Reason == reason })
	if f.Severity != plan.Error {
		t.Fatalf("status has no error with the reason %s: %s", reason, printed)
	}
	mentions(t, f.String(), texts...)
}

// namesPathFault expects status, plan and doctor to name a fault on m5, and doctor to give the advice.
func (o operator) namesPathFault(t *testing.T, reason condition.Reason, fault, advice string) {
	t.Helper()
	o.failsAtOnce(t, reason, "m5: "+fault)
	mentions(t, o.run(t, "plan").stdout, fault)
	var remedies string
	for _, c := range o.diagnosed(t, nil).Causes {
		remedies += c.Remedy + "\n"
	}
	if !strings.Contains(remedies, advice) || strings.Contains(remedies, "crictl rmi") {
		t.Errorf("doctor should advise %q, and not pruning images:\n%s", advice, remedies)
	}
}

func (o operator) readOnlyKubeletDir(t *testing.T) {
	defer o.statusRecovers(t)
	o.on(t, "m5", "mount --bind -o ro /var/lib/kubelet /var/lib/kubelet")
	defer o.on(t, "m5", "umount --lazy /var/lib/kubelet")
	o.namesPathFault(t, condition.DiskError, "the file system of /var/lib/kubelet is read-only", "remount")
}

func (o operator) rejectedKubeletPort(t *testing.T) {
	mentions(t, o.must(t, "status", "--probe"), "5 of 5 nodes passed")
	defer o.statusRecovers(t)
	o.on(t, "m5", "nft 'add table inet closed; add chain inet closed in { type filter hook input priority -300; }; "+
		"add rule inet closed in iifname eth0 tcp dport 10250 reject with tcp reset'")
	defer o.on(t, "m5", "nft delete table inet closed")
	o.failsAtOnce(t, condition.KubeletUnreachable, "m5: ", "port 10250")
	mentions(t, o.run(t, "status", "--probe", "--output", "json").stdout, `"nodes": 5, "passed": 4, "failed": 1`,
		"the node failed its test: the API server cannot get logs")
}

// deadUpstream applies nothing, because both commands check the servers in the cluster file.
func (o operator) deadUpstream(t *testing.T) {
	if _, printed := o.statusNow(t); strings.Contains(printed, "name server") {
		t.Errorf("a site without name servers gets a finding: %s", printed)
	}
	file := filepath.Join(o.dir, "cluster.yaml")
	server := o.address(t, "m1")
	original, err := os.ReadFile(file)
	noError(t, err)
	defer o.write(t, file, string(original))
	o.write(t, file, string(original)+"\naddons: {coreDNS: {upstream: ["+server+"]}}\n")
	fault := "name server " + server + " does not respond"
	mentions(t, o.must(t, "plan"), fault)
	o.failsAtOnce(t, condition.UpstreamDNSDown, fault)
}

func (o operator) fullRunDir(t *testing.T) {
	defer o.statusRecovers(t)
	size := o.on(t, "m5", "df --output=size -k /run | tail -n 1")
	defer o.on(t, "m5", "rm -f /run/filler; mount -o remount,size="+size+"k /run")
	o.on(t, "m5", "mount -o remount,size=$(($(df --output=used -k /run | tail -n 1) + 4096))k /run && "+
		"! dd if=/dev/zero of=/run/filler bs=64k count=256")
	o.namesPathFault(t, condition.DiskFull, "the file system of /run is full", "df -h /run")
}

func (o operator) danglingResolvConf(t *testing.T) {
	defer o.statusRecovers(t)
	o.on(t, "m5", "mv /etc/resolv.conf /etc/resolv.conf.saved")
	defer o.on(t, "m5", "mv -fT /etc/resolv.conf.saved /etc/resolv.conf")
	o.on(t, "m5", "ln -s /run/gone /etc/resolv.conf")
	o.namesPathFault(t, condition.PathMissing, "/etc/resolv.conf is a dangling symbolic link", "replace the link")
}

func (o operator) wrongVtepMAC(t *testing.T) {
	const annotate = "annotate --overwrite node m5 flannel.alpha.coreos.com/backend-data="
	defer o.statusRecovers(t)

	// status probes only from nodes that have a Pod, and a drain may have emptied m5.
	o.kube(t, "run resident --image="+testImage+" --image-pull-policy=Never "+
		`--overrides='{"apiVersion":"v1","spec":{"nodeName":"m5","terminationGracePeriodSeconds":1}}' -- serve 8080`)
	defer o.kube(t, "delete pod resident --timeout=1m")

	o.kube(t, "wait --for=condition=Ready pod/resident --timeout=1m")
	defer func() {
		mac := o.on(t, "m5", "cat /sys/class/net/flannel.1/address")
		o.kube(t, annotate+`'{"VNI":1,"VtepMAC":"`+mac+`"}'`)
	}()

	o.kube(t, annotate+`'{"VNI":1,"VtepMAC":"02:00:00:00:00:05"}'`)
	var advised []string
	o.statusUntil(t, "a restart of the network Pod on m5", func(s status.Status) bool {
		remedies := strings.Join(lists.Map(s.Findings, plan.Finding.String), "\n")
		advised = regexp.MustCompile(`"kubectl (delete pod [^"]*flannel[^"]*=m5)"`).FindStringSubmatch(remedies)
		return !s.Healthy && advised != nil
	})
	o.kube(t, advised[1])
	o.statusRecovers(t)
}
