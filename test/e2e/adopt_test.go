package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

const (
	// adoptedVersion is the newest version, and the one in the guide.
	adoptedVersion                             = "v1.37.3"
	olderPatch, olderMinor, unsupportedVersion = "v1.37.1", "v1.36.8", "v1.33.4"
	// adoptedName and firstBackup are the names in the guide.
	adoptedName, firstBackup = "prod", "before-adoption.backup"
)

// confirmed adds the flags that replace typing the cluster's name.
func confirmed(args ...string) []string { return append(args, "--yes", "--cluster", adoptedName) }

// TestAdoptOneHost follows the guide on a cluster from a plain kubeadm init.
func TestAdoptOneHost(t *testing.T) {
	showJSON(t, adoptedVersion)
	newKubeadmCluster(t, "adoptone", oneNode(adoptedVersion)).adoptByGuide(t, adoptedVersion)
}

// TestAdoptOlderPatch follows the guide on a cluster that the adoption also brings to the newest patch.
func TestAdoptOlderPatch(t *testing.T) {
	showJSON(t, adoptedVersion)
	newKubeadmCluster(t, "adoptpatch", oneNode(olderPatch)).adoptByGuide(t, adoptedVersion)
}

// TestAdoptionGuide follows the guide on five nodes, without interruptions, and then upgrades them to the next minor
// version. Its RESULT lines measure both.
func TestAdoptionGuide(t *testing.T) {
	showJSON(t, adoptedVersion)
	k := newKubeadmCluster(t, "adoptguide", fiveNodes(olderMinor))
	guide := func(t *testing.T) { k.adoptByGuide(t, olderMinor) }
	k.runStages(t, part{"guide", guide}, part{"upgrade", func(t *testing.T) {
		k.writeWithVersion(t, "cluster.yaml", adoptedVersion)
		k.underLoad(t, func() { k.staged(t) })
		k.checkManaged(t)
	}})
}

// TestAdoptionKilled aborts one adoption, kills the next in every stage, and then operates the cluster.
func TestAdoptionKilled(t *testing.T) {
	showJSON(t, adoptedVersion)
	k := newKubeadmCluster(t, "adoptkilled", fiveNodes(adoptedVersion))
	k.importOnce(t)
	k.runParts(t, part{"obstacles", k.refuseObstacles})
	rest := k // the rotation restarts each control plane several times, so it follows the removal
	rest.planes = k.planes[:1]
	k.runStages(t, part{"abort", k.abortAdoption},
		part{"kills", k.adoptWithKills}, part{"checks", k.checkManaged}, part{"reboot", k.rebootAll},
		part{"restore", k.restoreFirstBackup}, part{"removal", k.removePlanes}, part{"rotation", rest.rotateKeys})
}

// runStages runs parts that build on each other. It stops at a failure, so that -kubeadm-set can continue from there.
func (k kubeadmCluster) runStages(t *testing.T, parts ...part) {
	for _, p := range parts {
		if !k.runParts(t, p) {
			return
		}
	}
}

func (k kubeadmCluster) checkManaged(t *testing.T) { k.runParts(t, k.managedAt(adoptedVersion)...) }

// TestAdoptionRefusesOlderKubernetes uses a minor version that has no bundle.
func TestAdoptionRefusesOlderKubernetes(t *testing.T) {
	showJSON(t, adoptedVersion)
	k := newKubeadmCluster(t, "adoptolder", oneNode(unsupportedVersion))
	k.changesNothing(t, func() {
		k.refuses(t, k.importArgs(t, "cluster.yaml"), unsupportedVersion+" is not supported")
		k.writeWithVersion(t, "cluster.yaml", adoptedVersion)
		k.refuses(t, confirmed("adopt"), unsupportedVersion, adoptedVersion)
	})
}

func (k kubeadmCluster) importArgs(t *testing.T, file string) []string {
	return []string{"import", "--running", "admin@" + k.address(t, "m1"), file, "--name", adoptedName}
}

// isImported reports whether an earlier run with -kubeadm-set has left a cluster file.
func (k kubeadmCluster) isImported() bool {
	_, err := os.Stat(filepath.Join(k.dir, "cluster.yaml"))
	return err == nil
}

func (k kubeadmCluster) importOnce(t *testing.T) {
	t.Helper()
	if !k.isImported() {
		k.changesNothing(t, func() { testlog.Print(t, k.must(t, k.importArgs(t, "cluster.yaml")...)) })
	}
	k.checkClusterFile(t)
}

func (k kubeadmCluster) checkClusterFile(t *testing.T) {
	t.Helper()
	file := must(t, "cat", filepath.Join(k.dir, "cluster.yaml"))
	testlog.Print(t, file)
	mentions(t, file, "deletionProtection: true")
	omits(t, file, oldEncryptionKey, robotToken)
	if k.customized {
		mentions(t, file, "pools:", "maxPods: 50")
	}
}

func (k kubeadmCluster) isAdopted(t *testing.T) bool {
	return mentionsAll(k.run(t, "adopt", "--dry-run"), "already managed")
}

// writeWithVersion writes a copy of the cluster file with another Kubernetes version.
func (k kubeadmCluster) writeWithVersion(t *testing.T, file, version string) {
	t.Helper()
	k.writeFile(t, file, must(t, "sed", "s/^kubernetesVersion:.*/kubernetesVersion: "+version+"/",
		filepath.Join(k.dir, "cluster.yaml")))
}

// adoptByGuide runs the guide's commands, and checks that the cluster is then managed, and has the version.
func (k kubeadmCluster) adoptByGuide(t *testing.T, version string) {
	page := readTutorial(t, "install/adopt.md", strings.TrimSuffix(k.address(t, "m1"), "11"))
	if k.isImported() {
		page.sections = page.sections[1:]
	} else {
		noError(t, os.RemoveAll(filepath.Join(k.dir, "backup.key")))
	}

	var recipients string // the lines that "backup key" prints
	for _, s := range page.sections {
		for _, c := range s.commands {
			args := strings.Fields(c.line)[1:]
			follow := func() {
				r := k.run(t, args...)
				if testlog.Print(t, r.stdout, r.stderr); r.code != 0 {
					t.Fatalf("%s: exit code %d\n%s%s", c.line, r.code, r.lastError(),
						k.try(t, "m1", describeApplications).Stdout)
				}
				for _, text := range c.prints {
					mentions(t, r.stdout+r.stderr, strings.ReplaceAll(text, adoptedVersion, version))
				}
			}
			switch {
			case args[0] == "bundle": // needs the internet; the store has a built bundle instead
			case args[0] == "backup":
				recipients = k.must(t, args...)
			case args[0] == "import":
				k.changesNothing(t, follow)
				k.checkClusterFile(t)
				k.writeFile(t, "cluster.yaml", must(t, "cat", filepath.Join(k.dir, "cluster.yaml"))+recipients)
			case slices.Contains(args, "--dry-run"):
				k.changesNothing(t, follow)
			case args[0] == "adopt":
				args = confirmed(args...)
				k.underLoad(t, follow)
			default:
				follow()
			}
		}
	}

	k.runParts(t, k.managedAt(version)...)
}

// refuseObstacles adds settings that an adoption would lose. Both commands must list all of them.
func (k kubeadmCluster) refuseObstacles(t *testing.T) {
	const dropIns, config = "/etc/systemd/system/kubelet.service.d", "/etc/containerd/config.toml"
	k.on(t, "m4", "mkdir "+dropIns+` && printf '[Service]\nExecStart=\nExecStart=/opt/wrapper\n' >`+dropIns+
		"/20-wrapper.conf && systemctl daemon-reload")
	defer k.on(t, "m4", "rm -r "+dropIns+" && systemctl daemon-reload")
	k.on(t, "m5", "cp "+config+` /root && sed -i 's/snapshotter = "overlayfs"/snapshotter = "native"/' `+config)
	defer k.on(t, "m5", "cp /root/config.toml "+config)
	defer must(t, "rm", "-rf", filepath.Join(k.dir, "refused.yaml"), filepath.Join(k.dir, "refused-files"))

	k.changesNothing(t, func() {
		reasons := []string{"m4", "20-wrapper.conf", "starting /opt/wrapper", "m5", "snapshotter"}
		k.refuses(t, k.importArgs(t, "refused.yaml"), reasons...)
		k.writeFile(t, "refused.yaml",
			must(t, "sed", "s/20000-32767/30000-32767/", filepath.Join(k.dir, "cluster.yaml")))
		k.refuses(t, confirmed("adopt", "refused.yaml"), append(reasons, "service-node-port-range")...)
		k.refuses(t, confirmed("apply"), "already runs", "kubewright adopt")
	})
}

// killAdoptAt runs adopt, and kills it at the first event of a kind whose "host step: resource" matches a pattern.
func (k kubeadmCluster) killAdoptAt(t *testing.T, kind event.Kind, pattern string) {
	t.Helper()
	point := regexp.MustCompile(pattern)
	ended := k.killedWhen(t, func(v event.Event) bool {
		timeline(t, v)
		return v.Kind == kind && point.MatchString(v.Host+" "+v.Step+": "+v.Resource)
	}, confirmed("adopt", "--output", "json", "--out", firstBackup)...)
	if ended != nil {
		t.Fatalf("adopt exits with %d before %s %q:\n%s", ended.code, kind, pattern, ended.stderr)
	}
}

// abortAdoption aborts at the last possible point, when an API server already has a new certificate.
func (k kubeadmCluster) abortAdoption(t *testing.T) {
	k.changesNothing(t, func() {
		k.killAdoptAt(t, event.StepDone, "m1 API server certificate")
		k.refuses(t, confirmed("apply"), "kubewright adopt")
		mentions(t, k.must(t, confirmed("adopt", "--abort")...), "Aborted")
	})
	omits(t, k.kube(t, "-n kube-system get secrets"), "kubewright")
	noError(t, os.Remove(filepath.Join(k.dir, firstBackup)))
	k.checkOldCredentials(t)
}

func (k kubeadmCluster) adoptWithKills(t *testing.T) {
	preview := strings.Join(strings.Fields(k.must(t, "adopt", "--dry-run")), " ")
	announced := regexp.MustCompile(`nodes are drained[^:]*:( and| m\d,?)+`).FindString(preview)
	drained := k.underLoad(t, func() {
		k.killAdoptAt(t, event.StepDone, " archive:")
		k.killAdoptAt(t, event.StepDone, " identity:")
		k.killAdoptAt(t, event.ResourceDone, " backup before the adoption: saved-objects")
		k.killAdoptAt(t, event.StepDone, " old packages and timers:")
		k.refuses(t, confirmed("adopt", "--abort"), "can no longer be aborted")
		k.killAdoptAt(t, event.ResourceDone, "^m[123] container runtime: file /etc/containerd/config.toml")
		k.killAdoptAt(t, event.ResourceDone, " control plane: .*/kube-apiserver.yaml")
		k.killAdoptAt(t, event.StepDone, " drain m[45]:")
		k.killAdoptAt(t, event.ResourceDone, "^m[45] container runtime: runtime-replaced")
		k.killAdoptAt(t, event.ResourceDone, "^m[123] kube-proxy:")
		k.killAdoptAt(t, event.StepDone, " ownership:")
		testlog.Print(t, k.must(t, confirmed("adopt")...))
	})

	mentions(t, announced, drained...)
	if !k.isAdopted(t) {
		t.Error("the adoption is unfinished")
	}
}

func (k kubeadmCluster) rebootAll(t *testing.T) {
	k.must(t, "node", "reboot", "--all", "--yes", "--timeout", "10m")
	k.checkManaged(t)
}

// restoreFirstBackup restores the backup of kubeadm's cluster.
func (k kubeadmCluster) restoreFirstBackup(t *testing.T) {
	k.applyManifest(t, "{apiVersion: v1, kind: ConfigMap, metadata: {name: after-adoption}}")
	k.must(t, confirmed("restore", firstBackup)...)
	k.awaitWorkloads(t)
	omits(t, k.kube(t, "get configmap after-adoption --ignore-not-found"), "after-adoption")
	k.checkManaged(t)
}

func (k kubeadmCluster) rotateKeys(t *testing.T) {
	k.must(t, "certificates", "rotate", "--all", "--distrust-old")
	k.applyRotation(t, 0)
	k.checkRotated(t, 2)
	k.runParts(t, part{"data", k.checkData}, part{"nodes", k.checkNodes})
	mentions(t, k.try(t, k.site, "kubectl --insecure-skip-tls-verify get --raw /api").Stderr, "must be logged in")
	k.on(t, "m1", "grep -q secret: /etc/kubernetes/encryption.yaml && "+
		"test -s /etc/kubernetes/encryption.yaml && ! grep -F "+oldEncryptionKey+" /etc/kubernetes/encryption.yaml")
	k.nothing(t, "after the rotation")
}

// removePlanes removes two control planes, because the number of etcd members must stay odd.
func (k kubeadmCluster) removePlanes(t *testing.T) {
	const leftovers = `grep -rlsIE 'PRIVATE KEY|client-key-data|AGE-SECRET-KEY|secret: ' \
	--exclude-dir=ssh /etc /var/lib/kubelet /var/lib/kubewright /var/backups
find /var/lib/etcd* /etc/kubernetes/manifests -type f -size +0
find /var/lib/kubewright -name '*.tar'
pgrep -l 'kubelet|kube-|etcd|containerd-shim|pause'
systemctl is-active kubelet | grep -v inactive`
	mentions(t, k.try(t, "m3", leftovers).Stdout, "pki/ca.key", "member/snap/db", "kube-apiserver")
	k.must(t, "node", "remove", "m2", "m3")
	k.refuses(t, []string{"apply", "--yes", "--allow", "MassRemoval"}, "--cluster")
	k.must(t, confirmed("apply", "--allow", "MassRemoval")...)
	k.machines(t, "stop", "m3")
	k.machines(t, "start", "m3")
	k.try(t, "m3", "timeout 60 systemctl is-system-running --wait")

	for _, m := range []string{"m2", "m3"} {
		if left := k.try(t, m, leftovers).Stdout; left != "" {
			t.Errorf("%s was removed, but still has:\n%s", m, left)
		}
	}
	k.checkData(t)
	k.nothing(t, "after the removal")
}
