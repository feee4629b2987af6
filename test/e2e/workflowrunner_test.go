package e2e

import (
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/bundle/debian/debiantest"
	"github.com/kubewright/kubewright/internal/bundle/pull/pulltest"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// workflowStep is a shell command with its environment.
type workflowStep struct {
	Run string
	Env map[string]string
}

// workflowScripts returns the steps of a job that run a script from hack/ci. Their environment includes that of the
// workflow and the job, in which a test must override the expressions.
func workflowScripts(t *testing.T, workflow, job string) (steps []workflowStep) {
	t.Helper()
	var w struct {
		Env  map[string]string
		Jobs map[string]struct {
			Env   map[string]string
			Steps []workflowStep
		}
	}
	if err := yaml.Unmarshal([]byte(must(t, "cat", "../../.github/workflows/"+workflow+".yaml")), &w); err != nil {
		t.Fatal(err)
	}

	for _, s := range w.Jobs[job].Steps {
		if strings.HasPrefix(s.Run, "hack/ci/") {
			env := map[string]string{}
			maps.Copy(env, w.Env)
			maps.Copy(env, w.Jobs[job].Env)
			maps.Copy(env, s.Env)
			steps = append(steps, workflowStep{s.Run, env})
		}
	}

	if len(steps) == 0 {
		t.Fatalf("the job %s of the workflow %s runs no script", job, workflow)
	}
	return steps
}

// workflowRunner is a machine that takes the place of GitHub's runner. The scripts destroy their host, so they must
// only ever run through its methods.
type workflowRunner struct {
	fixture
	debian  string   // value of --mirror
	servers []string // URLs on this computer's loopback interface, which SSH forwards from the machine's
}

const runnerWorkspace = "/home/runner/work"

// runnerImage gives a machine the traits of GitHub's runner image that matter to a cluster.
const runnerImage = `
echo "deb $MIRROR/debian bookworm main" | sudo tee /etc/apt/sources.list
echo "deb $MIRROR/debian-security bookworm-security main" | sudo tee -a /etc/apt/sources.list
echo 'Acquire::Languages "none";' | sudo tee /etc/apt/apt.conf.d/languages
echo force-unsafe-io | sudo tee /etc/dpkg/dpkg.cfg.d/fast
sudo apt-get update -qq
sudo DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends docker.io gh git jq make >/dev/null
sudo iptables --policy FORWARD DROP
sudo chmod 777 /opt /usr/local/bin ~
cp /bin/false /usr/local/bin/helm
mkdir ~/.ssh
echo old >~/.ssh/id_ed25519`

func newWorkflowRunner(t *testing.T) workflowRunner {
	t.Helper()
	r := workflowRunner{fixture: newFixture(t, "workflows"), debian: debiantest.Mirror(t)}
	_, mirror, _ := strings.Cut(r.debian, "=")
	r.servers = []string{mirror}
	r.machines(t, "up", "--count", "1")
	r.on(t, "m1", "useradd --create-home --shell /bin/bash runner && "+
		"echo 'runner ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/runner")
	r.copyTo(t, "m1", "../../hack", runnerWorkspace+"/hack")
	r.copyTo(t, "m1", "../../internal/bundle/scan/testdata", runnerWorkspace+"/advisories")
	r.put(t, map[string]string{"bin/kubewright": kubewright})
	r.passes(t, workflowStep{Run: runnerImage}, "MIRROR="+mirror)
	return r
}

// put copies local files to the given names in the workspace.
func (r workflowRunner) put(t *testing.T, files map[string]string) {
	t.Helper()
	dir := t.TempDir()
	for name, source := range files {
		must(t, "install", "-D", source, dir+"/"+name)
	}
	r.copyTo(t, "m1", dir, runnerWorkspace)
	r.on(t, "m1", "chown -R runner: "+runnerWorkspace)
}

// reaching returns a runner that can also reach the given servers.
func (r workflowRunner) reaching(urls ...string) workflowRunner {
	r.servers = slices.Concat(r.servers, urls)
	return r
}

// withUpstream serves releases. It returns a runner that reaches them, and the variable that makes scripts use them.
func (r workflowRunner) withUpstream(t *testing.T, releases ...pulltest.Release) (workflowRunner, string) {
	t.Helper()
	u := pulltest.New(t, releases...)
	r.put(t, map[string]string{"ca.pem": u.CAFile, "root.json": u.TrustedRoot, "keyring": u.Keyring})
	return r.reaching(u.URLs()...), "PULL_FLAGS=--ca-file ca.pem --trusted-root root.json --keyring keyring --mirror " +
		strings.Join(append(pulltest.Mirrors(u.URL), r.debian), " --mirror ")
}

// step runs a step on the machine, as a user with sudo and without a terminal. env has the form NAME=VALUE.
func (r workflowRunner) step(t *testing.T, s workflowStep, env ...string) output {
	t.Helper()
	ssh := []string{"-F", r.SSHConfig(), "-o", "ExitOnForwardFailure=yes"}
	for _, server := range r.servers {
		address, err := url.Parse(server)
		if err != nil {
			t.Fatal(err)
		}
		ssh = append(ssh, "-R", address.Host+":"+address.Host)
	}

	script := "cd " + runnerWorkspace + "\n"
	for name, value := range s.Env {
		script += "export '" + name + "=" + value + "'\n"
	}

	for _, variable := range env {
		script += "export '" + variable + "'\n"
	}

	start := time.Now()
	o := runWith(t, script+"{ "+s.Run+"\n} </dev/null", "ssh",
		append(ssh, "root@m1", "runuser --login runner --command 'bash -e'")...)
	testlog.Printf(t, "%5.1fs  %.60q: exit code %d", time.Since(start).Seconds(), s.Run, o.code)
	return o
}

// passes runs a step that must succeed, and returns its standard output.
func (r workflowRunner) passes(t *testing.T, s workflowStep, env ...string) string {
	t.Helper()
	o := r.step(t, s, env...)
	if o.code != 0 {
		t.Fatalf("%s: exit code %d\n%s%s", s.Run, o.code, o.stdout, o.stderr)
	}
	return o.stdout
}

// fails runs a step that must fail with a message.
func (r workflowRunner) fails(t *testing.T, s workflowStep, message string, env ...string) {
	t.Helper()
	if o := r.step(t, s, env...); o.code == 0 || !strings.Contains(o.stderr, message) {
		t.Fatalf("%s: exit code %d, want a failure with %q\n%s%s", s.Run, o.code, message, o.stdout, o.stderr)
	}
}

// shell runs a command that must succeed in the workspace, and returns its standard output.
func (r workflowRunner) shell(t *testing.T, command string) string {
	t.Helper()
	return r.passes(t, workflowStep{Run: command})
}
