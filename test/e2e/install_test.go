package e2e

import (
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle/debian/debiantest"
	"github.com/kubewright/kubewright/internal/bundle/pull/pulltest"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// distFile returns the file in dist whose name ends in suffix.
func distFile(t *testing.T, suffix string) string {
	t.Helper()
	files, err := filepath.Glob("../../dist/kubewright_*" + suffix)
	if err != nil || len(files) != 1 {
		t.Fatalf(`dist has %q for *%s (%v); run: make release TARGETS="linux/amd64 linux/arm64"`, files, suffix, err)
	}
	return files[0]
}

// oneNodeFile returns a cluster file in which m1 is the only node.
func (o operator) oneNodeFile(t *testing.T) string {
	t.Helper()
	return o.fileWith(t, map[string]string{"control-plane, worker": "m1"})
}

// oneNodeWorks waits until m1 is ready and runs CoreDNS.
func (o operator) oneNodeWorks(t *testing.T) {
	t.Helper()
	o.eventually(t, "the node to be ready", kubectl+"get node m1 --no-headers", " Ready ")
	o.eventually(t, "CoreDNS to be available", kubectl+"-n kube-system wait --for=condition=Available --timeout=10s "+
		"deployment/coredns", "condition met")
}

// createOneNode creates a cluster on a new machine with the given program, which runs outside the checkout.
func createOneNode(t *testing.T, set, program string) operator {
	t.Helper()
	_, o := newHosts(t, set, 1)
	o.program = program
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.oneNodeFile(t))
	o.must(t, "apply", "--yes")
	o.oneNodeWorks(t)
	o.planEmpty(t)
	return o
}

// TestArm64Workstation runs the released arm64 program under qemu-user, and creates a cluster on an amd64 machine.
func TestArm64Workstation(t *testing.T) {
	dir := t.TempDir()
	must(t, "tar", "-C", dir, "-xzf", distFile(t, "_linux_arm64.tar.gz"))
	emulated := filepath.Join(dir, "emulated")
	script := "#!/bin/sh\nexec qemu-aarch64-static " + dir + "/kubewright \"$@\"\n"
	if err := os.WriteFile(emulated, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	if v := versionOf(t, emulated); v.Platform != "linux/arm64" {
		t.Fatalf("the program is for %s", v.Platform)
	}

	o := createOneNode(t, "arm64program", emulated)
	if got := o.kube(t, "get node m1 -o jsonpath={.status.nodeInfo.architecture}"); got != "amd64" {
		t.Errorf("the node's architecture is %s, want amd64", got)
	}
}

// TestGoInstall installs a tag with "go install" from a local Git repository, and creates a cluster with the result.
func TestGoInstall(t *testing.T) {
	const module = "github.com/kubewright/kubewright"
	dir := t.TempDir()
	gitConfig := filepath.Join(dir, "gitconfig")
	must(t, "git", "config", "--file", gitConfig, "url.file://"+taggedClone(t)+".insteadOf", "https://"+module)

	// The tag names another commit in each run, so it needs a new module cache. Other modules come from the usual
	// cache if possible, and otherwise from the module proxy.
	goEnv := func(name string) string { return strings.TrimSpace(must(t, "go", "env", name)) }
	proxies := "file://" + goEnv("GOMODCACHE") + "/cache/download," + strings.TrimSuffix(goEnv("GOPROXY"), ",direct")
	install := exec.CommandContext(t.Context(), "go", "install", module+"/cmd/kubewright@"+testTag)
	install.Dir = dir
	install.Env = append(os.Environ(), "GOBIN="+dir, "GOMODCACHE="+dir+"/modules", "GOPROXY="+proxies,
		"GOPRIVATE=github.com/kubewright", "GIT_CONFIG_GLOBAL="+gitConfig, "GIT_CONFIG_NOSYSTEM=1",
		"GIT_ALLOW_PROTOCOL=file", "CGO_ENABLED=0",
		"GOFLAGS=-modcacherw -trimpath "+noDWARF) // reuses the packages that "make build" compiled
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("go install: %v\n%s", err, out)
	}

	program := filepath.Join(dir, "kubewright")
	if v := versionOf(t, program); v.Version != testTag {
		t.Errorf("the program reports %s, want %s", v.Version, testTag)
	}
	o := createOneNode(t, "goinstall", program)
	if got := o.on(t, "m1", "ls /var/lib/kubewright/agent"); got != sha256OfFile(t, program) {
		t.Errorf("the agent on the host is %s, want the program itself", got)
	}
}

// TestDebianPackage installs the released package on a minimal Debian 13 machine (m2). There, a user without sudo pulls
// a bundle from local servers and creates a cluster on m1.
func TestDebianPackage(t *testing.T) {
	deb := distFile(t, "_linux_"+runtime.GOARCH+".deb")
	built := showJSON(t)
	upstream := pulltest.New(t, repacked(t, built))
	debian := debiantest.Mirror(t)
	f := newFixture(t, "package")
	f.machines(t, "up", "--count", "1")
	f.machines(t, "up", "--count", "2", "--debian", "13")
	o := newOperator(t, f, "")

	home := t.TempDir()
	for name, source := range map[string]string{"kubewright.deb": deb, "ca.pem": upstream.CAFile,
		"root.json": upstream.TrustedRoot, "keyring": upstream.Keyring, ".ssh/id_ed25519": f.IdentityFile(),
		".ssh/known_hosts": f.KnownHosts()} {
		must(t, "install", "-D", "-m", "600", source, filepath.Join(home, name))
	}
	o.write(t, filepath.Join(home, "cluster.yaml"), o.oneNodeFile(t))
	o.on(t, "m2", "useradd --create-home alice && ! command -v go && ! command -v gcc && ! command -v apt-ftparchive")
	o.copyTo(t, "m2", home, "/home/alice")
	o.on(t, "m2", "chown -R alice: /home/alice && dpkg --install /home/alice/kubewright.deb")

	// The servers listen on this computer's loopback interface. SSH forwards the same ports on the machine to them.
	ssh := []string{"-F", f.SSHConfig(), "-o", "ExitOnForwardFailure=yes"}
	_, debianURL, _ := strings.Cut(debian, "=")
	for _, server := range append(upstream.URLs(), debianURL) {
		address, err := url.Parse(server)
		if err != nil {
			t.Fatal(err)
		}
		ssh = append(ssh, "-R", address.Host+":"+address.Host)
	}
	pull := "kubewright bundle pull --kubernetes " + built.Kubernetes +
		" --ca-file ca.pem --trusted-root root.json --keyring keyring --mirror " +
		strings.Join(append(pulltest.Mirrors(upstream.URL), debian), " --mirror ")
	asAlice := func(command string) string { return "runuser --login alice --command '" + command + "'" }
	testlog.Print(t, must(t, "ssh", slices.Concat(ssh, []string{"m2", asAlice(pull)})...))

	testlog.Print(t, must(t, "ssh", "-F", f.SSHConfig(), "m2", asAlice("kubewright apply --yes")))
	o.oneNodeWorks(t)
	o.eventuallyOn(t, "m2", "the plan to be empty", asAlice("kubewright plan --detailed-exitcode && echo empty"), "empty")
}
