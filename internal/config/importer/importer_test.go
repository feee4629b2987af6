package importer

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/aymanbagabas/go-udiff"
	encoding "golang.org/x/text/encoding/unicode"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/config/draft"
)

var update = flag.Bool("update", false, "regenerate the golden files")

func input(text string) Input {
	return Input{File: "source", Content: []byte(text), Beside: fstest.MapFS{}, Output: "cluster.yaml",
		Versions: []string{"v1.37.3", "v1.37.1", "v1.36.4"}}
}

// samples returns the sample sources in testdata, by directory.
func samples(t testing.TB) map[string]Input {
	all := map[string]Input{}
	for dir, file := range map[string]string{"rke": "cluster.yml", "rke-minimal": "cluster.yml",
		"kubeadm-v1beta2": "kubeadm.yaml", "kubeadm-v1beta4": "kubeadm.yaml", "kubespray-ini": "inventory.ini",
		"kubespray-yaml": "hosts.yaml", "k0sctl": "k0sctl.yaml", "kubekey": "config-sample.yaml"} {
		content, err := os.ReadFile(filepath.Join("testdata", dir, file))
		if err != nil {
			t.Fatal(err)
		}
		in := input(string(content))
		in.File = file
		in.Beside = os.DirFS(filepath.Join("testdata", dir))
		if dir == "kubeadm-v1beta4" {
			in.ControlPlanes = []draft.Host{{Address: "192.0.2.11"}, {Address: "192.0.2.12"}, {Address: "192.0.2.13"}}
			in.Workers = []draft.Host{{Address: "192.0.2.13"},
				{Name: "big", User: "ops", Address: "192.0.2.21", Port: 2222}}
			in.User = "admin"
		}
		all[dir] = in
	}
	return all
}

func convert(t *testing.T, in Input) *Report {
	t.Helper()
	r, err := Convert(in)
	if err != nil {
		t.Fatalf("Convert() = %v; want no error for:\n%s", err, in.Content)
	}
	return r
}

// shown returns everything in a report that a user could see.
func shown(t *testing.T, r *Report) string {
	t.Helper()
	all, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(all)
}

func TestSamples(t *testing.T) {
	for name, in := range samples(t) {
		r := convert(t, in)
		if len(r.Problems) > 0 || !strings.HasPrefix(name, r.Format) {
			t.Errorf("%s, as %s: %v", name, r.Format, r.Problems)
		}
		if all := shown(t, r); strings.Contains(strings.ReplaceAll(all, "S3_SECRET_KEY", ""), "SECRET") ||
			strings.Contains(all, "0123456789abcdef") {
			t.Errorf("%s: a secret is shown:\n%s", name, r.Content)
		}

		got := r.Content + "\n# Carried over:\n"
		for _, k := range r.Keys {
			if k.Outcome == Carried {
				got += fmt.Sprintf("#   %s:%d: %s -> %s\n", k.File, k.Line, k.Key, strings.Join(k.Fields, " "))
			}
		}

		golden := filepath.Join("testdata", name+".golden")
		if *update {
			if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(golden); err != nil || string(want) != got {
			t.Errorf("%v; -update rewrites it\n%s", err, udiff.Unified(golden, "now", string(want), got))
		}
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	utf16 := encoding.UTF16(encoding.LittleEndian, encoding.UseBOM).NewEncoder()
	for name, in := range samples(t) {
		text := string(in.Content)
		want := convert(t, in).Content
		wide, err := utf16.String(text)
		if err != nil {
			t.Fatal(err)
		}

		for how, saved := range map[string]string{
			"BOM": "\ufeff" + text, "UTF-16": wide, "CRLF": strings.ReplaceAll(text, "\n", "\r\n"),
			"CR": strings.ReplaceAll(text, "\n", "\r"), "no-break spaces": strings.ReplaceAll(text, " ", "\u00a0"),
			"a comment in GBK": text + "# \xbc\xaf\xc8\xba\n", "a code fence": text + "```\n",
		} {
			in.Content = []byte(saved)
			if got := convert(t, in).Content; got != want {
				t.Errorf("%s saved with %s converts differently from the plain file:\n%s",
					name, how, udiff.Unified("plain", how, want, got))
			}
		}
	}
}

func TestRefusals(t *testing.T) {
	bomb := "a0: &a0 [x, x, x, x, x, x, x, x]\n"
	for i := range 12 {
		bomb += fmt.Sprintf("a%d: &a%d [%s]\n", i+1, i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 8))
	}

	for text, want := range map[string]string{
		"# nothing\n":                             "source is empty",
		"a: b\n":                                  "--format",
		"- a\n":                                   "source:1: expected a map",
		"apiVersion: kubewright.dev/v1alpha1":     "already",
		"nodes:\n- address: a\n\tuser: b\n":       "source:3: invalid YAML: the line is indented with a tab",
		"nodes:\n- password: *SECRET\n":           "source:2: invalid YAML: alias to an undefined anchor",
		"nodes:\n- address: {{ ip }}.lab\n":       "render it first",
		"nodes: []\n\x00":                         "source:2: unexpected control character",
		"nodes: &a [*a]\n":                        "refers to itself",
		"$ANSIBLE_VAULT;1.1;AES256\nSECRET\n":     "Ansible Vault",
		"[etcd]\na SECRET\n":                      "source:2: expected name=value",
		"[etcd]\na pass='SECRET\n":                "source:2: unclosed quote",
		"[etcd]\na\n[etcd:var]\n":                 "source:3: expected a host",
		"[etcd]\na[3:1]\n":                        "source:2: the end of the host range is before its start",
		"[etcd]\na[1-3]\n":                        "source:2: invalid host range",
		"[etcd]\na[1:999][1:999]\n":               "more than 10000 hosts",
		"etcd:\n  hosts: [a]\n":                   "source:2: expected hosts as keys",
		bomb:                                      "more than 300000 values",
		"nodes: " + strings.Repeat("x", MaxBytes): "larger than 4 MiB",

		"[kube_control_plane]\na\n[etcd]\nkube_control_plane\n": "source:4: kube_control_plane is a group, " +
			"but is listed as a host; expected it under [etcd:children]",
	} {
		start := time.Now()
		_, err := Convert(input(text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%.60q: %v; want %q", text, err, want)
		}
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("%.60q took %s", text, took)
		}
	}
}

// Information that only the user has is reported as a problem in the cluster file and is never guessed.
func TestIncompleteSources(t *testing.T) {
	const kubeadm, planes = "apiVersion: kubeadm.k8s.io/v1beta3\nkind: InitConfiguration\n", "[kube_control_plane]\n"
	for _, c := range []struct{ text, field string }{
		{kubeadm + "localAPIEndpoint: {advertiseAddress: 1.2.3.4}", "hosts"},
		{"nodes:\n- address: {{ ip }}\n  role: [controlplane]", "hosts[0].address"},
		{planes + "a ansible_host='{{ x }}'", "hosts[0].address"},
		{planes + "a kube_service_addresses=10.0.0.0/11", "network.serviceRanges[0]"},
		{planes + "a kube_pods_subnet=11.0.0.0/16", "network.podRanges[0]"},
		{planes + "a kube_apiserver_node_port_range=80-32767", "apiServer.extraArgs.service-node-port-range"},
	} {
		if r := convert(t, input(c.text)); len(r.Problems) != 1 || r.Problems[0].Field != c.field {
			t.Errorf("%s\nhas the problems %v; want exactly one, in %s", c.text, r.Problems, c.field)
		}
	}
}

func TestPrecedenceOfVariables(t *testing.T) {
	// The layers go from lowest to highest precedence. A file name creates that file; anything else is added to the
	// inventory.
	layers := []string{"[all:vars]\n", "[kube_node:vars]\n", "[a:vars]\n", "[b:vars]\n", "group_vars/all/1.yml",
		"group_vars/all/2/x", "group_vars/k8s_cluster.yaml", "group_vars/kube_node.json", "group_vars/a",
		"[a]\nh.example ", "host_vars/h.example"}
	text := "[kube_node:children]\nb\na\n[b]\nh.example\n[a]\nh.example\n"
	files := fstest.MapFS{}
	for i, layer := range layers {
		if layer[0] == '[' {
			text = fmt.Sprintf("%sansible_user=u%d\n%s", layer, i, text)
		} else {
			files[layer] = &fstest.MapFile{Data: fmt.Appendf(nil, `{"ansible_user": "u%d"}`, i)}
		}
		in := input(text)
		in.Beside = files
		if r := convert(t, in); !strings.Contains(r.Content, fmt.Sprintf("{user: u%d}", i)) {
			t.Errorf("%q does not take precedence:\n%s", layer, r.Content)
		}
	}
}

func TestPortOfAHostOverridesThatOfItsGroup(t *testing.T) {
	r := convert(t, input("[kube_control_plane]\na:2201\n[all:vars]\nansible_port=3"))
	if !strings.Contains(r.Content, "{port: 2201}") {
		t.Errorf("a:2201 in a group with ansible_port=3 was imported without port 2201:\n%s", r.Content)
	}
}

func TestValuesKeepTheirMeaning(t *testing.T) {
	const (
		inventory = "[kube_control_plane]\na.example\n[kube_node]\nb.example\n"
		rke       = "nodes: [{address: 192.0.2.1, role: [controlplane, etcd]}]\n"
		kubelet   = "apiVersion: kubeadm.k8s.io/v1beta3\nkind: InitConfiguration\n---\n" +
			"apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
	)
	for _, c := range []struct{ text, file, vars, want string }{
		{inventory, "all.yml", `containerd_registries_mirrors: [{prefix: docker.io, ` +
			`mirrors: [{host: "https://m.example/v2", skip_verify: true}]}]`, "{host: m.example, insecure: true}"},
		{inventory, "all.yml", `kube_feature_gates: ["AllBeta=true"]`, "config: featureGates: AllBeta: true"},
		{inventory, "kube_node.yml", "containerd_storage_dir: /data", "is set only for hosts with some roles"},
		{rke + "private_registries: [{url: r.example/rancher, user: bob, password: x}]", "", "", "username: bob"},
		{rke + "authentication: {sans: [Api.Example]}", "", "", "extraSANs: [api.example]"},
		{kubelet + "evictionHard: {}", "", "", "disables the kubelet's default"},
	} {
		in := input(c.text)
		if c.file != "" {
			in.Beside = fstest.MapFS{"group_vars/" + c.file: {Data: []byte(c.vars)}}
		}
		r := convert(t, in)
		if got := strings.Join(strings.Fields(r.Content+r.Summary()), " "); !strings.Contains(got, c.want) {
			t.Errorf("%s%s\nlacks %q:\n%s", c.text, c.vars, c.want, r.Content+r.Summary())
		}
	}
}

func TestRanges(t *testing.T) {
	for pattern, want := range map[string]string{"a": "a", "a[08:10]": "a08 a09 a10", "a[:1]": "a0 a1",
		"[a:b]-[1:5:4]": "a-1 a-5 b-1 b-5"} {
		if got, err := expand(pattern); err != nil || strings.Join(got, " ") != want {
			t.Errorf("expand(%q) = %q, %v; want %s", pattern, got, err, want)
		}
	}
}

// A misspelled field in a rule table makes field.child panic, rather than being reported as the user's mistake. This
// test runs every rule to catch that.
func TestTablesNameFieldsThatExist(t *testing.T) {
	for _, value := range []string{"true", "false", "6"} {
		c := &conversion{file: &field{typ: reflect.TypeFor[v1alpha1.Cluster]()}}
		for f, tables := range map[*field][][]rule{
			c.file: {c.rkeCluster(), rkeEtcd(), rkeAPIServer(),
				c.kubeadmCluster(), kubeadmNode(), c.kubespraySettings(nil), c.kubekeySpec(), c.kubekeyKubernetes()},
			c.file.at("hosts").next(): {rkeNode(), k0sHost(), kubekeyHost()},
		} {
			for _, table := range tables {
				for _, r := range table {
					r.do(f, &node{name: "a", raw: value})
				}
			}
		}
	}
}
