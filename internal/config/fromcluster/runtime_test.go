package fromcluster

import (
	"strings"
	"testing"
)

// useRuntime moves the last host to another runtime. Its containerd files stay.
func (f *fixture) useRuntime(version, socket string) {
	n := &f.cluster.Nodes[len(f.cluster.Nodes)-1]
	n.Runtime = version
	f.files[n.Name][kubeletEnv] = `KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=unix:///var/run/` + socket + `"`
	h := f.facts[n.Name]
	h.CRIO.Skopeo = true
	f.facts[n.Name] = h
}

// importsCleanly returns the result of an import against which neither import nor adopt has obstacles.
func (f *fixture) importsCleanly() *Result {
	f.t.Helper()
	r := f.imported()
	if got := describe(append(f.check(r, "v1.34.4"), r.Findings...), true); got != "" {
		f.t.Fatalf("obstacles:\n%s\n%s", got, r.Content)
	}
	return r
}

func TestImportKeepsTheHostsCRIO(t *testing.T) {
	for hosts, pools := range map[string]string{"cp1": "!pools:", "cp1 w1": "pools:"} {
		f := newFixture(t, hosts)
		f.useRuntime("cri-o://1.34.2", "crio/crio.sock")
		r := f.importsCleanly()
		expect(t, r.Content, "runtime: crio: external: true name: cri-o", pools, "!crio.sock")
		r.Content = strings.Replace(r.Content, "external: true", "external: false", 1)
		expect(t, describe(f.check(r, "v1.34.4"), true), "Set runtime.crio.external: true")
	}
}

func TestImportComparesTheFlagsOfCRIDockerd(t *testing.T) {
	const unit = "/usr/lib/systemd/system/" + criDockerdUnit
	f := newFixture(t, "cp1")
	f.useRuntime("docker://26.1.5", "cri-dockerd.sock")
	expect(t, describe(f.imported().Findings, true), "cannot find the unit of cri-dockerd")
	f.write("cp1", unit, "[Unit]\nRequires=cri-docker.socket\n[Service]\nTimeoutSec=0\n"+
		"ExecStart=/usr/bin/cri-dockerd --container-runtime-endpoint fd:// --network-plugin=cni "+
		"--pod-infra-container-image mirror.example/pause:3.8 --cni-bin-dir=/opt/cni/bin\n")
	expect(t, f.importsCleanly().Content, "runtime: docker: external: true name: docker")
	f.replace("cp1", unit, "/opt/cni/bin", "/srv/cni")
	expect(t, describe(f.imported().Findings, true), "--cni-bin-dir=/srv/cni would be lost")
	f.write("cp1", unit+".d/own.conf", "[Service]\nExecStart=\nExecStart=/usr/bin/cri-dockerd\n")
	expect(t, describe(f.imported().Findings, true), "own.conf sets ExecStart")
}
