package cli

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestPullCompletesNoReleaseCandidate(t *testing.T) {
	got := completions(t, "bundle pull --kubernetes ")
	if len(got) == 0 || strings.Contains(strings.Join(got, " "), "-rc.") {
		t.Errorf("bundle pull offers %q; want only releases, because it refuses release candidates", got)
	}
}

func TestCompletion(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	addEmptyBundles(t, "v1.30.1", "v1.31.2")
	if got := completions(t, "bundle build --distro "+repository+"/distro --kubernetes "); len(got) < 2 ||
		!strings.HasPrefix(got[0], "v1.") || slices.Contains(got, "v1.30.1") {
		t.Errorf("buildable versions: %q", got)
	}

	t.Chdir(t.TempDir())
	file := "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: c\n" +
		"hosts: [{name: \"m[1-2]\", address: \"10.0.0.[1-2]\", roles: [worker]}, {name: cp, address: 10.0.1.1, roles: " +
		"[control-plane]}]\npools: [{name: gpu}, {name: spare}]\n"
	for _, name := range []string{clusterFile, "other.yaml"} {
		if err := os.WriteFile(name, []byte(strings.ReplaceAll(file, "name: cp", "name: of-"+name)),
			0o600); err != nil {
			t.Fatal(err)
		}
	}

	for line, want := range map[string]string{
		"logs ": "m1 m2 of-cluster.yaml", "logs --file other.yaml ": "m1 m2 of-other.yaml",
		"node cordon ": "m1 m2 of-cluster.yaml", "node uncordon ": "m1 m2 of-cluster.yaml",
		"node drain ": "m1 m2 of-cluster.yaml", "node drain m1 ": "", "node replace ": "m1 m2 of-cluster.yaml",
		"node remove m1 ": "m2 of-cluster.yaml", "reset m1 m2 ": "of-cluster.yaml",
		"etcd recover --from ":        "m1 m2 of-cluster.yaml",
		"backup recover --from ":      "newest",
		"node add x 10.0.0.9 --role ": "control-plane etcd worker loadbalancer registry",
		"bundle show ":                "v1.31.2 v1.30.1", "bundle show --store none ": "",
		"bundle export v1.31.2 ": "v1.30.1",
		"bundle prune ":          "v1.31.2 v1.30.1", "bundle unpack v1.31.2 ": "programs packages",
		"plan --kubernetes ": "v1.31.2 v1.30.1", "status --output ": "text json", "bundle list -o ": "text json",
		"runs show --output ": "text json",

		"node reboot m2 ":              "all control-plane worker m1 of-cluster.yaml",
		"node add x 10.0.0.9 --pool ":  "gpu spare",
		"plan --to ":                   "v1.31.2 v1.30.1",
		"bundle pull --packages-from ": "v1.31.2 v1.30.1",
		"bundle pull --platform ":      "linux/amd64 linux/arm64",
		"bundle build --with ":         "calico cri-o docker helm local-storage metallb registry traefik",
		"bundle collect --exclude ":    "",
		"init --network ":              "flannel cilium calico calico-operator routed none",
		"status --fail-on ":            "error warning",
		"endpoint config --format ":    "haproxy nginx",
	} {
		if got := completions(t, line); strings.Join(got, " ") != want {
			t.Errorf("completions for %s: got %q, want %q", line, got, want)
		}
	}

	help, err := runCLI("logs", "--help")
	if err != nil {
		t.Fatal(err)
	}

	components := completions(t, "logs m1 ")
	for _, component := range components {
		if !strings.Contains(help, component) {
			t.Errorf("logs --help does not mention %s", component)
		}
	}

	if len(components) < 10 {
		t.Errorf("too few components: %q", components)
	}
}

// completions returns the candidates that a shell receives when Tab is pressed at the end of the given command line.
func completions(t *testing.T, line string) []string {
	t.Helper()
	out, err := runCLI(append([]string{"__complete"}, strings.Split(line, " ")...)...)
	if err != nil {
		t.Fatal(err)
	}
	list, _, _ := strings.Cut(out, ":") // Drop Cobra's directive for the shell, which follows the colon.
	return strings.Fields(list)
}
