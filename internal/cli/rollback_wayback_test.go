package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/reboot"
)

// expect runs a command, and checks its exit code and output. A part that starts with "!" must be missing.
func (c *memoryCluster) expect(t *testing.T, line string, wantCode int, parts ...string) {
	t.Helper()
	out, code := c.run(line)
	matches := code == wantCode
	for _, part := range parts {
		text, negated := strings.CutPrefix(part, "!")
		matches = matches && strings.Contains(out, text) != negated
	}
	if !matches {
		t.Fatalf("%s exited with %d and printed\n%s\nwant %d and %q", line, code, out, wantCode, parts)
	}
}

func stepOfC1(name string, resources ...resource.Resource) plan.Step {
	return plan.Step{StepID: plan.StepID{Host: "c1", Name: name}, Resources: resources}
}

// failingStep writes a file where it has just made a directory.
func failingStep(first ...resource.Resource) plan.Step {
	return stepOfC1("files", append(first, files.NewFile("/etc/a/b", "b"), files.NewFile("/etc/a", "a"))...)
}

// writeLocal writes a file beside the cluster file.
func writeLocal(t *testing.T, name, content string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestRollbackRunsOnlyTheLocalHooks(t *testing.T) {
	c := newMemoryCluster(t)
	c.editFile(t, "hosts:", "rollout: {afterReady: [test, '!', -e, alert]}\nhosts:")
	c.components = func(in all.Input) ([]plan.Step, []plan.Finding) {
		s := stepOfC1("kubelet", files.NewFile("/etc/kubelet", fmt.Sprint(in.Cluster.Cluster.Kubelet.MaxPods)))
		s.Group = cluster.GroupOf(in.Cluster.Hosts[0])
		s.Action = plan.Command{} // takes a turn
		return []plan.Step{s}, nil
	}
	c.mustRun(t, "apply --yes")
	c.addFacts = func(h *facts.Host) { h.Kubernetes.Formed = true }
	writeLocal(t, "alert", "")
	c.editFile(t, "hosts:", "kubelet: {maxPods: 50}\nhosts:")
	c.expect(t, "apply --yes", exitFailed, "rollout.afterReady failed")
	c.expect(t, "rollback --yes", exitFailed, "rollout.afterReady failed")

	c.editFile(t, "rollout: {afterReady: [test, '!', -e, alert]}\n", "")
	c.expect(t, "rollback --yes", 0)
}

func TestRollbackNeverTurnsDeletionProtectionOff(t *testing.T) {
	const on, off = "deletionProtection: true\n", "deletionProtection: false\n"
	for _, test := range []struct {
		stored, latest, local string
		protected             bool
	}{{off, on, on, true}, {off, on, "", true}, {off, on, off, true}, {off, off, on, true}, {on, off, off, false}} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			c := newMemoryCluster(t)
			file, err := os.ReadFile(clusterFile)
			if err != nil {
				t.Fatal(err)
			}
			for i, field := range []string{test.stored, test.latest} {
				writeLocal(t, clusterFile, fmt.Sprintf("%s%s# revision %d\n", file, field, i+1))
				c.mustRun(t, "apply --yes")
			}
			writeLocal(t, clusterFile, string(file)+test.local)
			c.mustRun(t, "rollback --yes --revision 1")

			writeLocal(t, clusterFile, string(file))
			if test.protected {
				c.expect(t, "reset --all --yes", exitFailed, "deletionProtection is on")
			} else {
				c.expect(t, "reset --all --yes", 0)
			}
		})
	}
}

func TestUnreadyManifestDoesNotFreezeTheLastHealthyFile(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	unready := stepOfC1("manifest web")
	unready.Application = "web"
	unready.Ensures = []resource.Probe{reboot.Booted{BootID: "boot 1"}}
	unready.Timeout = time.Millisecond
	c.steps = []plan.Step{unready}
	const upToDate = "the cluster is up to date, but"

	c.editFile(t, "hosts:", "kubelet: {maxPods: 50}\nhosts:")
	c.expect(t, "apply --yes", exitFailed, upToDate)
	c.expect(t, "recover-config --last-healthy", 0, "maxPods: 50")
	c.expect(t, "apply --yes --rollback-on-failure", exitFailed, upToDate)
	c.editFile(t, "50", "60")
	c.expect(t, "apply --yes --rollback-on-failure", exitFailed, upToDate)

	c.editFile(t, "60", "70")
	c.steps = []plan.Step{unready, failingStep()}
	c.expect(t, "apply --yes", exitFailed, `run "kubewright rollback"`)
	c.steps = []plan.Step{unready}
	c.expect(t, "rollback --yes", exitFailed, upToDate, "still differs", "maxPods: 60")
}

func TestRollbackOnFailureRefusesARunThatItCouldNotUndo(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	c.expect(t, "apply --yes --rollback-on-failure", 0)

	c.steps = []plan.Step{stepOfC1("files", files.NewFile("/etc/secret", "new"))}
	c.expect(t, "apply --yes --rollback-on-failure", exitFailed, "could not undo this run", "Nothing was changed")

	c.editFile(t, "hosts:", "runtime: {name: cri-o}\nhosts:")
	c.expect(t, "apply --yes --rollback-on-failure", exitFailed, "runtime of c1 would change", "Nothing was changed")
}

func TestRollbackBlamesNoRevisionForAChangedInput(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	writeLocal(t, "note", "a")
	writeLocal(t, "key", "a")
	c.editFile(t, "hosts:",
		"files: [{source: note, path: /etc/note}, {source: key, path: /etc/key, mode: '0600'}]\nhosts:")
	c.mustRun(t, "apply --yes")
	c.expect(t, "rollback --yes", 0, `To undo it, run "kubewright rollback --revision 1"`)

	writeLocal(t, "note", "b")
	c.steps = []plan.Step{failingStep()}
	c.expect(t, "apply --yes", exitFailed, "!kubewright rollback")
	c.expect(t, "apply --yes --rollback-on-failure", exitFailed, "since it was last healthy", "!kubewright rollback")
	c.steps = nil
	c.expect(t, "rollback --yes", exitFailed, "note has changed", "!--revision 1")

	writeLocal(t, "note", "a")
	c.expect(t, "rollback --yes", 0, "If you have changed a secret")
}

func TestFailedApplyJudgesARollbackByFreshFacts(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	c.editFile(t, "hosts:", "runtime: {name: cri-o}\nhosts:")
	const marker = "/etc/cri-o"
	c.steps = []plan.Step{failingStep(files.NewFile(marker, ""))}
	c.addFacts = func(h *facts.Host) {
		if _, err := c.env.Files.Stat(marker); err == nil {
			h.Kubernetes.Runtime = "cri-o"
		}
	}
	const reason = "the container runtime of c1 has changed"

	c.expect(t, "apply --yes", exitFailed, "!kubewright rollback", "apply again", reason)
	c.expect(t, "rollback --yes", exitFailed, reason)
	c.steps = nil
	c.expect(t, "apply --yes", 0)
}

func TestFailedApplyJudgesARollbackByItsPlan(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	c.editFile(t, "hosts:", "kubelet: {maxPods: 50}\nhosts:")
	const reason = "the setting cannot be changed back"
	c.components = func(in all.Input) ([]plan.Step, []plan.Finding) {
		if in.Cluster.Cluster.Kubelet.MaxPods == 50 {
			return []plan.Step{failingStep()}, nil
		}
		return nil, []plan.Finding{{Severity: plan.Error, Message: reason}}
	}

	c.expect(t, "apply --yes", exitFailed, "!kubewright rollback", reason)
	c.expect(t, "rollback --yes", exitFailed, reason)
}
