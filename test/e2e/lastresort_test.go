package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestLastResorts follows the manual from the loss of the only control plane host and of the cluster file, and then
// hands the cluster over to kubeadm.
func TestLastResorts(t *testing.T) {
	_, o := newHosts(t, "resorts", 3)
	o.writeFile(t, "cluster.yaml", o.fileOf(t, "m3", "m2"))
	recipients := o.must(t, "backup", "key", "backup.key")
	o.writeFile(t, "cluster.yaml", o.fileOf(t, "m3", "m2")+recipients)
	o.must(t, "apply", "--yes")
	o.must(t, "backup", "key", "backup.key", "--record-signer")

	o.on(t, "m3", kubectl+"create secret generic kept --from-literal=word=remembered")
	o.must(t, "backup", "now")
	o.must(t, "backup", "get", "newest", "--out", "saved.backup")

	if t.Run("disaster", o.loseEverythingButABackup) {
		t.Run("leaving", o.leaveForKubeadm)
	}
}

// loseEverythingButABackup follows docs/operate/disasters.md, with m1 in place of the lost m3.
func (o operator) loseEverythingButABackup(t *testing.T) {
	lost := "name: m3, address: " + o.address(t, "m3")
	o.machines(t, "kill", "m3")
	path := filepath.Join(o.dir, "cluster.yaml")
	noError(t, os.Remove(path))

	mentions(t, o.must(t, "restore", "saved.backup", "--identity", "backup.key"), "Wrote cluster.yaml")
	recovered := must(t, "cat", path)
	mentions(t, recovered, lost)
	o.write(t, path, strings.Replace(recovered, lost, "name: m1, address: "+o.address(t, "m1"), 1))

	o.must(t, "restore", "saved.backup", "--identity", "backup.key", "--yes", "--cluster", "e2e")
	o.must(t, "apply", "--yes")
	o.must(t, "status", "--probe")
	o.nothing(t, "after the restore")
	o.must(t, "backup", "now")

	o.checkKeptSecret(t)
	mentions(t, o.kube(t, "get validatingadmissionpolicy kubewright-left -o yaml"), `"m3"`)
}

func (o operator) checkKeptSecret(t *testing.T) {
	t.Helper()
	mentions(t, o.kube(t, "get secret kept -o jsonpath={.data.word} | base64 -d"), "remembered")
}

// leaveForKubeadm runs the commands of docs/operate/leaving.md.
func (o operator) leaveForKubeadm(t *testing.T) {
	hostOf := map[string]string{"Stop the timers": "m1", "Let kubeadm rewrite the control plane": "m1",
		"Update the other nodes": "m2"}
	for _, section := range readTutorial(t, "operate/leaving.md", "").sections {
		for _, command := range section.commands {
			line := command.line
			if strings.HasPrefix(line, "kubeadm upgrade") { // local machines share a kernel, and have no internet
				line += ignorePreflight + ",ImagePull"
			}
			o.on(t, hostOf[section.heading], line+" 2>&1")
		}
	}

	if manifest := o.on(t, "m1", "cat /etc/kubernetes/manifests/kube-apiserver.yaml"); strings.Contains(manifest,
		"kubewright.dev/manifest") {
		t.Errorf("kubeadm has not rewritten the API server's manifest:\n%s", manifest)
	}
	o.eventually(t, "both nodes to be ready", kubectl+"get nodes --no-headers | grep -cw Ready", "2")
	o.checkKeptSecret(t)
	o.kube(t, "-n kube-system rollout status daemonset/kube-proxy --timeout=2m")
	o.kube(t, "-n kube-system rollout status deployment/coredns --timeout=2m")
	o.must(t, "status", "--probe")
}
