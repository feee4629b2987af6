package e2e

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestVirtualRuntimes has CRI-O and Docker each on a worker that is as servers are, and no local machine is: with
// cgroup v2, AppArmor and CAP_SYS_RESOURCE, and so without the wrappers of runc.
func TestVirtualRuntimes(t *testing.T) {
	for _, r := range []struct{ name, load, profile, daemon string }{
		{"cri-o", "crio-import docker-archive:/work-in/testserver.tar " + testImage, "crio-default", "crio"},
		{"docker", "docker load --input /work-in/testserver.tar", "docker-default", "dockerd"},
	} {
		t.Run(r.name, func(t *testing.T) {
			f := newFixture(t, "runtimes")
			f.machines(t, "up", "--count", "1")
			o := newOperator(t, f, "")
			vm := o.virtualMachine(t)
			serveTime(t, f.network(), vm.gateway, time.Now)
			o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.file(t, `- {name: vm, address: `+vm.address+
				`, roles: [worker], runtime: {name: `+r.name+`}}
controlPlane: {standalone: true}
addons: {metricsServer: {disabled: true}}
timeSync: {servers: [`+vm.gateway+`]}
`))
			o.appliesSlowly(t)
			vm.must(t, r.load)
			o.on(t, "m1", kubectl+"apply -f - <<'END'\n"+strings.Replace(confinedWorkload,
				"{requests: {memory: 512Mi}}", "{limits: {memory: 512Mi, cpu: 1}}", 1)+"END")
			vm.servesWeb(t)
			mentions(t, o.kube(t, "logs web"), "listening on port 8080")
			mentions(t, o.kube(t, "get node vm -o wide"), r.name+"://")
			vm.has(t, []fact{
				{"AppArmor", "cat " + webProcess + "/attr/current", r.profile + " (enforce)"},
				{"limits", "cat .$(cut -d: -f3 " + webProcess + "/cgroup)/{memory,cpu}.max", "536870912 100000 100000"},
				{"OOM scores", "cat {" + webProcess + ",/proc/$(pgrep -xo " + r.daemon + ")}/oom_score_adj",
					"-997 -999"},
			})
			o.planEmpty(t)
			o.must(t, "reset", "--all", "--yes")
			vm.must(t, "! pgrep -x 'pause|crio|conmon|dockerd|containerd' && "+
				"! grep -E ' /var/lib/(crio|docker)' /proc/mounts")
		})
	}
}
