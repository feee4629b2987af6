package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestValidate(t *testing.T) {
	const file = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: home\nhosts:\n" +
		"- {name: m1, address: 198.18.0.11, roles: [control-plane]}\n"
	var stderr bytes.Buffer
	run := func(content string, args ...string) (string, error) {
		root := newRoot(dependencies{})
		root.SetArgs(append([]string{"validate", "-"}, args...))
		root.SetIn(strings.NewReader(content))
		var out bytes.Buffer
		root.SetOut(&out)
		stderr.Reset()
		root.SetErr(&stderr)
		err := root.Execute()
		return out.String(), err
	}
	if out, err := run(file); err != nil || out != "-: cluster home, 1 host\n" {
		t.Errorf("a good file: %q, %v", out, err)
	}

	for format, want := range map[string]string{"text": "\n  maxPods: 110\n", "json": `"maxPods": 110`} {
		if out, err := run(file, "--print", "-o", format); err != nil || !strings.Contains(out, want) {
			t.Errorf("with defaults: %s%v", out, err)
		}
	}

	var invalid v1alpha1.InvalidError
	if _, err := run(file + "colour: red\n"); !errors.As(err, &invalid) ||
		!strings.HasPrefix(err.Error(), "-:6:1: colour: unknown field") || exitCode(err) != exitUsage {
		t.Errorf("a bad file: %v", err)
	}

	out, err := run(file+"colour: red\n", "-o", "json")
	var said struct{ Problems []v1alpha1.Problem }
	if jsonErr := json.Unmarshal([]byte(out), &said); jsonErr != nil || len(said.Problems) != 1 ||
		said.Problems[0].Line != 6 || exitCode(err) != exitUsage {
		t.Errorf("a bad file as JSON: %s, %v", out, err)
	}

	const unusual = file + "pools: [{name: gpu}]\n"
	const warning = `-:6:16: pools[0].name: the pool has no hosts; expected "pool: gpu" in an entry of hosts`
	if out, err := run(unusual); err != nil || out != "-: cluster home, 1 host\n" || stderr.String() !=
		"Warning: "+warning+"\n" {
		t.Errorf("an unusual file: %q, %q, %v", out, &stderr, err)
	}

	out, err = run(unusual, "-o", "json")
	var warned struct{ Problems, Warnings []v1alpha1.Problem }
	if jsonErr := json.Unmarshal([]byte(out), &warned); jsonErr != nil || err != nil || len(warned.Problems) != 0 ||
		len(warned.Warnings) != 1 || warned.Warnings[0].String() != warning {
		t.Errorf("an unusual file, as JSON: %s, %v", out, err)
	}
}

// "kubewright plan" prints warnings about the cluster file too. In this test, the command fails before any host is
// contacted.
func TestPlanWarns(t *testing.T) {
	root := newRoot(dependencies{})
	root.SetArgs([]string{"plan", "-", "--store", t.TempDir(), "--kubernetes", "v1.36.4"})
	root.SetIn(strings.NewReader("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: home\n" +
		"kubernetesVersion: v1.37.1\nhosts:\n- {name: m1, address: 127.0.0.1, roles: [control-plane]}\n" +
		"pools: [{name: gpu}]\n"))
	var stderr bytes.Buffer
	root.SetErr(&stderr)
	if err := root.Execute(); exitCode(err) != exitUsage || !strings.HasPrefix(stderr.String(),
		"Warning: -:7:16: pools[0].name: ") {
		t.Errorf("plan printed %q and returned %v; want a warning about the pool and a usage error", &stderr, err)
	}
}

// Commands report a missing cluster file, whether they take it as an argument or as a flag.
func TestNoClusterFile(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, args := range [][]string{{"validate"}, {"plan"}, {"node", "list"}} {
		if out, err := runCLI(args...); exitCode(err) != exitUsage ||
			!strings.Contains(err.Error(), "cluster.yaml not found in the current directory") {
			t.Errorf("%q = %q, %v; want a usage error that cluster.yaml was not found", args, out, err)
		}
	}
}

// Files are looked up next to the cluster file, and the output of "kubewright init" causes no warning.
func TestValidateWarnsAboutMissingFiles(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if out, err := runCLI("init", "192.0.2.11", "192.0.2.12"); err != nil {
		t.Fatal(out, err)
	}

	t.Chdir(t.TempDir())
	file := filepath.Join(dir, clusterFile)
	if out, err := runCLI("validate", file); err != nil || strings.Contains(out, "Warning") {
		t.Errorf("a new file: %s%v", out, err)
	}
	content, err := os.ReadFile(file)
	content = append(content, "files: [{source: cluster.yaml, path: /a}, {source: absent, path: /b}]\n"...)
	if err := errors.Join(err, os.WriteFile(file, content, 0o600)); err != nil {
		t.Fatal(err)
	}

	if out, err := runCLI("validate", file); err != nil || strings.Count(out, "Warning: ") != 1 ||
		!strings.Contains(out, `files[1].source: the file "absent" does not exist`) {
		t.Errorf("a missing file: %s%v", out, err)
	}
}

func TestPlanOmitsWarningsThatItsFindingsRepeat(t *testing.T) {
	const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: demo
hosts: [{name: a, address: 192.0.2.1, roles: [control-plane, worker]}]
runtime: {name: docker}
registries: [{host: example.com, mirrors: ["https://mirror.example.com"]}]
hostPreparation: {packages: [vim], packageManagers: {apt: {packages: [jq]}}, kernelModules: [nf_nat_ipv4]}
`
	_, warnings, err := v1alpha1.ParseWithWarnings("f", []byte(file))
	if err != nil || len(warnings) != 4 {
		t.Fatalf("ParseWithWarnings() = %v, %v; want 4 warnings for\n%s", warnings, err, file)
	}
	shown := slices.DeleteFunc(warnings, planRepeats)
	if len(shown) != 1 || shown[0].Field != "hostPreparation.kernelModules[0]" {
		t.Errorf("a plan shows %v", shown)
	}
}

func TestValidateWarnsAboutProgramsAndVersions(t *testing.T) {
	root := newRoot(dependencies{})
	var out strings.Builder
	root.SetOut(&out)
	root.SetIn(strings.NewReader(exampleFile(t) + "versions: {containerd: v1.7.27, etcd: v3.7.999}\n" +
		"rollout: {beforeDrain: [sh, -c, date], afterReady: [./missing.sh]}"))
	root.SetArgs([]string{"validate", "-", "--output", "json"})
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}

	for field, want := range map[string]bool{"versions.containerd": true, "versions.etcd": false,
		"rollout.afterReady": true, "rollout.beforeDrain": false} {
		if strings.Contains(out.String(), field) != want {
			t.Errorf("a warning about %s: want %t, got %s", field, want, &out)
		}
	}
}
