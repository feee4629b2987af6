package e2e

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestVirtualCRIO runs CRI-O on a worker that, unlike local machines, resembles a real server: it has cgroup v2,
// AppArmor and CAP_SYS_RESOURCE, so it needs no runc wrapper.
func TestVirtualCRIO(t *testing.T) {
	f, o := newHosts(t, "vmcrio", 1)
	vm := o.virtualMachine(t)
	serveTime(t, f.network(), vm.gateway, time.Now)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.file(t, `- {name: vm, ssh: {user: root}, address: `+vm.address+
		`, roles: [worker], runtime: {name: cri-o}}
controlPlane: {standalone: true}
addons: {metricsServer: {disabled: true}}
timeSync: {servers: [`+vm.gateway+`]}
`))
	o.applyWithVM(t)
	vm.must(t, "crio-import docker-archive:/work-in/testserver.tar "+testImage)

	o.on(t, "m1", kubectl+"apply -f - <<'END'\n"+strings.Replace(confinedWorkload,
		"{requests: {memory: 512Mi}}", "{limits: {memory: 512Mi, cpu: 1}}", 1)+"END")
	vm.waitForWeb(t)
	mentions(t, o.kube(t, "logs web"), "listening on port 8080")
	mentions(t, o.kube(t, "get node vm -o wide"), "cri-o://")
	vm.checkFacts(t, []fact{
		{"AppArmor", "cat " + webProcess + "/attr/current", "crio-default (enforce)"},
		{"limits", "cat .$(cut -d: -f3 " + webProcess + "/cgroup)/{memory,cpu}.max", "536870912 100000 100000"},
		{"OOM scores", "cat {" + webProcess + ",/proc/$(pgrep -xo crio)}/oom_score_adj", "-997 -999"},
	})
	o.planEmpty(t)
}
