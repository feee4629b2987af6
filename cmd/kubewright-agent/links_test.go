package main

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/kubewright/kubewright/"

// linkedPackages returns the import paths of the packages in a program. It leaves out the packages that the program
// links only through those in except.
func linkedPackages(t *testing.T, program string, except ...string) []string {
	t.Helper()
	list := exec.Command("go", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+program)
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}

	// Each package is listed after its imports.
	linked := map[string]bool{module + program: true}
	var packages []string
	for _, line := range slices.Backward(slices.Collect(strings.Lines(string(out)))) {
		fields := strings.Fields(line)
		if pkg, imports := fields[0], fields[1:]; linked[pkg] && !slices.Contains(except, pkg) {
			packages = append(packages, pkg)
			for _, imported := range imports {
				linked[imported] = true
			}
		}
	}
	if !slices.Contains(packages, module+"internal/host/server") {
		t.Fatalf("%s does not link the agent's server", program)
	}
	return packages
}

// within reports whether pkg is one of roots, or below one.
func within(pkg string, roots ...string) bool {
	return slices.ContainsFunc(roots, func(root string) bool { return strings.HasPrefix(pkg+"/", root+"/") })
}

// The agent is uploaded to every host and runs as root, so it must not contain the workstation's code. Of SSH, it
// needs only the key formats, to encrypt backups to an SSH key. Kubernetes' full client is large, and is allowed only
// for the policy enforcer, whose library requires it.
func TestAgentLinksOnlyHostCode(t *testing.T) {
	const enforcer = module + "internal/bundle/own/policy" // imports nothing of Kubewright; see package own
	for _, pkg := range linkedPackages(t, "cmd/kubewright-agent", enforcer) {
		name := strings.TrimPrefix(pkg, module)
		if within(name, "internal/bundle/own") {
			continue
		}
		if within(name, "cmd/kubewright", "distro", "internal/bundle", "internal/cli",
			"internal/client/ssh", "internal/component", "internal/config", "internal/engine", "internal/inspect",
			"internal/machines", "internal/operation", "internal/ui",
			"github.com/spf13/cobra", "github.com/ProtonMail/go-crypto",
			"golang.org/x/crypto/ssh/agent", "golang.org/x/crypto/ssh/knownhosts",
			"github.com/sigstore", "sigs.k8s.io/kustomize", "k8s.io/client-go/kubernetes",
			"k8s.io/apimachinery/pkg/util/strategicpatch", "gopkg.in/evanphx") {
			t.Errorf("the agent links %s", name)
		}
	}
}

func TestProgramsLinkNoTestHelpers(t *testing.T) {
	for _, program := range []string{"cmd/kubewright", "cmd/kubewright-agent"} {
		for _, pkg := range linkedPackages(t, program) {
			if strings.HasPrefix(pkg, module) && strings.HasSuffix(pkg, "test") {
				t.Errorf("%s links %s", program, pkg)
			}
		}
	}
}
