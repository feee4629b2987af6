package cli

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/config/explain"
)

// runCLI runs the program and returns its combined standard output and standard error.
func runCLI(args ...string) (string, error) {
	root := newRoot(dependencies{})
	root.SetArgs(args)
	var out bytes.Buffer
	root.SetOut(&out)
	root.SetErr(&out)
	err := root.Execute()
	return out.String(), err
}

func TestExplain(t *testing.T) {
	for _, c := range []struct {
		field string
		want  []string
	}{
		{"", []string{"apiVersion", "string, required (kubewright.dev/v1alpha1)", "hosts", "list of objects, required"}},
		{"hosts", []string{"hosts: list of objects, required\n", "roles",
			"list of strings, required (control-plane, etcd, worker, loadbalancer, registry)", "labels", "map of strings"}},
		{"hosts[0].taints", []string{"hosts.taints: list of objects\n", "effect"}},
		{"network.flannel.backend",
			[]string{
				"network.flannel.backend: string (vxlan, wireguard, host-gw); default: vxlan\n  backend is vxlan;"}},
		{"network.masquerade", []string{"network.masquerade: boolean; default: true\n"}},
		{"kubeProxy", []string{"disabled: boolean; default: false\n",
			"mode: string (nftables, iptables, ipvs)\n"}},
		{"network.podRanges", []string{"list of strings; default: [10.244.0.0/16]\n", "IP family. The first"}},
		{"pools.kubelet.rootDir", []string{"\n  A change is refused.\n"}},
		{"kubelet.config", []string{"kubelet.config: free-form object\n"}},
		{"hostPreparation.packages", []string{"list of strings\n", "xfsprogs"}},
	} {
		got, err := runCLI("explain", c.field)
		if err != nil {
			t.Errorf("%s: %v", c.field, err)
		}
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("explain %q printed\n%s\nwhich lacks %q", c.field, got, want)
			}
		}
	}

	for field, want := range map[string]string{
		"colour":               "the cluster file has no field colour; its fields are acceptRisks, addons, adopted,",
		"network.colour":       "network has no field colour; its fields are calico, dnsDomain,",
		"kubelet.config.other": "kubelet.config has no documented nested fields",
	} {
		if _, err := runCLI("explain", field); err == nil || !strings.HasPrefix(err.Error(), want) ||
			exitCode(err) != exitUsage {
			t.Errorf("%s: %v; want %q", field, err, want)
		}
	}

	out, err := runCLI("explain", "etcd", "--output", "json")
	var f explain.Field
	if err != nil || json.Unmarshal([]byte(out), &f) != nil || f.Field != "etcd" || len(f.Fields) < 5 ||
		f.Fields[0].Default != 2379.0 || f.Fields[0].Type != "integer" {
		t.Errorf("as JSON: %s, %v", out, err)
	}
	if out, err := runCLI("schema"); err != nil || !json.Valid([]byte(out)) {
		t.Errorf("invalid schema %q: %v", out, err)
	}
}

// "kubewright explain" also shows a field's value from the local cluster file.
func TestExplainSaysWhatTheFileSays(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile(clusterFile, []byte("hosts: [{name: m1}]\nnetwork: {nodeMask: 25}\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	for field, want := range map[string]string{
		"network.nodeMask":  "integer; default: 24; cluster.yaml: 25\n",
		"network":           "\nnodeMask: integer; default: 24; cluster.yaml: 25\n",
		"network.dnsDomain": "string; default: cluster.local\n", "hosts[0].name": "string, required\n",
	} {
		if out, err := runCLI("explain", field); err != nil || !strings.Contains(out, want) {
			t.Errorf("explain %s returned %v; want %q in\n%s", field, err, want, out)
		}
	}
}

// Every field of the cluster file has a type and a description.
func TestExplainAll(t *testing.T) {
	s, err := explain.ReadSchema()
	if err != nil {
		t.Fatal(err)
	}

	var visit func(path string) int
	visit = func(path string) int {
		f, err := s.Find(path)
		if err != nil {
			t.Fatal(err)
		}
		n := 1
		for _, sub := range f.Fields {
			if sub.What == "" || sub.Type == "" {
				t.Errorf("%s has no description or type", sub.Field)
			}
			n += visit(sub.Field)
		}
		return n
	}

	if n := visit(""); n < 100 {
		t.Errorf("there are %d fields; want 100 or more", n)
	}
}

func TestFieldsAreCompleted(t *testing.T) {
	for begun, want := range map[string]string{"netw": "network", "network.fl": "network.flannel",
		"network.flannel.": "network.flannel.backend"} {
		if got, _ := completeField(nil, nil, begun); !slices.Contains(got, want) {
			t.Errorf("completions for %s are %q, which lack %s", begun, got, want)
		}
	}
	if got, _ := completeField(nil, nil, "none.such"); got != nil {
		t.Errorf("an unknown field has completions %q", got)
	}
}
