package cli

import (
	"context"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

func TestRollbackChoosesChecksAndAppliesAnEarlierFile(t *testing.T) {
	c := newMemoryCluster(t)
	c.editFile(t, "hosts:", "include: [site.yaml]\nhosts:")
	const site = "files: [{source: note, path: /etc/note}, {source: key.enc, path: /etc/key, mode: '0600'}]\n" +
		"decryption: {command: [cat], suffixes: [.enc]}\n"
	dir, _ := os.Getwd()
	t.Chdir(t.TempDir()) // paths are relative to the cluster file

	type texts map[string]string
	for _, step := range []struct {
		write      texts
		line, want string
		code       int
	}{
		{texts{"site.yaml": site, "note": "a", "key.enc": "a"}, "apply --rollback-on-failure", "no revision", 1},
		{nil, "apply", "Done", 0},
		{nil, "rollback", "already has the last healthy file, revision 1. No earlier", 0},
		{texts{"site.yaml": site + "kubelet: {maxPods: 50}\n", "note": "b"}, "apply --rollback-on-failure",
			"note has changed", 1},
		{texts{"note": "a"}, "apply --rollback-on-failure --limit c1", "cannot be combined", 2},
		{nil, "apply --rollback-on-failure", "Done", 0},
		{nil, "rollback", `--revision 1"`, 0},
		{texts{"note": "b"}, "rollback --revision 1", "recover-config --revision 1", 1},
		{texts{"note": "a", "key.enc": "b"}, "rollback --revision 1", "are not rolled back: key.enc", 0},
		{nil, "rollback --revision 9", "revisions 1 to 3", 1},
		{texts{"site.yaml": site + "audit: {policy: missing}\n"}, "rollback --revision 2", "+audit:", 0},
		{texts{"site.yaml": "kubelet: {maxPods: 60}\n"}, "rollback --revision 1", "decryption.command needs", 1},
	} {
		for name, content := range step.write {
			if err := os.WriteFile(dir+"/"+name, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		out, code := c.run(step.line + " --yes " + dir + "/" + clusterFile)
		if code != step.code || !strings.Contains(out, step.want) {
			t.Fatalf("%s exited with %d and printed\n%s\nwant %d and %q", step.line, code, out, step.code, step.want)
		}
	}
}

func TestFailedApplySuggestsOnlyARollbackThatWorks(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	broken := []plan.Step{{StepID: plan.StepID{Host: "c1", Name: "files"},
		Resources: []resource.Resource{files.NewFile("/etc/a/b", "b"), files.NewFile("/etc/a", "a")}}}
	for _, step := range []struct {
		setting string
		works   bool
	}{{"kubelet: {maxPods: 50}", true}, {"encryption: {generation: 2}", false}} {
		c.editFile(t, "hosts:", step.setting+"\nhosts:")
		c.steps = broken
		if out, code := c.run("apply --yes"); code != 1 || strings.Contains(out, "kubewright rollback") != step.works {
			t.Errorf("%s: apply exited with %d and printed\n%s", step.setting, code, out)
		}
		c.steps = nil
		if out, _ := c.run("apply --yes --rollback-on-failure"); !strings.Contains(out, "since it was last healthy") {
			t.Errorf("%s: --rollback-on-failure printed\n%s", step.setting, out)
		}
		if out, code := c.run("rollback --yes"); (code == 0) != step.works {
			t.Errorf("%s: rollback exited with %d and printed\n%s", step.setting, code, out)
		}
	}
}

func TestSessionsOfACommandShareTheSudoPassword(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	c := &cobra.Command{}
	f := clusterFlags{login: &login{}, sudoCommand: "mkdir asked && echo secret"}
	defer f.login.close()

	for range 2 {
		w := &clusterSession{}
		if _, err := f.connect(c, w, ""); err != nil {
			t.Fatal(err)
		}
		if got, err := f.login.sudo(t.Context(), "c1"); string(got) != "secret" {
			t.Errorf("sudo(c1) = %q, %v; want %q", got, err, "secret")
		}
		w.Close()
	}
}

func TestRollbackLogsInWithTheLocalSettings(t *testing.T) {
	c := newMemoryCluster(t)
	c.editFile(t, "hosts:", "ssh: {user: former}\nhosts:")
	c.mustRun(t, "apply --yes")
	c.editFile(t, "former", "current")
	connect := c.connect
	var logins atomic.Int32
	c.connect = func(ctx context.Context, h v1alpha1.Host, progress func(string)) (io.ReadWriteCloser, error) {
		logins.Add(1)
		if h.SSH.User != "current" {
			t.Errorf("logged in to %s as %q; want the local file's user, current", h.Name, h.SSH.User)
		}
		return connect(ctx, h, progress)
	}

	for _, line := range []string{"apply --yes", "rollback --yes --revision 1"} {
		logins.Store(0)
		c.mustRun(t, line)
		if logins.Load() == 0 {
			t.Errorf("%s did not log in, so its user was not checked", line)
		}
	}
}

func TestRollbackWarnsOnceAboutACommandOfTheLocalFile(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	c.editFile(t, "hosts:", "rollout: {afterReady: [./bare.sh]}\nhosts:")
	if err := os.WriteFile("bare.sh", []byte("true\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	// The command is in the local file only, and then in the stored one too.
	for _, line := range []string{"rollback --revision 1", "apply", "rollback --revision 2"} {
		if out, _ := c.run(line + " --yes"); strings.Count(out, "does not start with #!") != 1 {
			t.Errorf("%s printed\n%s", line, out)
		}
	}
}
