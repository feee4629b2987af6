package operation

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/operation/namedfiles"
)

func parsed(t *testing.T, more string) *v1alpha1.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml",
		[]byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\n"+more))
	if err != nil {
		t.Fatal(err)
	}
	return spec
}

func TestDifferencesOfARecoveredFile(t *testing.T) {
	spec := parsed(t, `hosts:
- {name: c1, address: 10.0.0.1, roles: [control-plane]}
- {name: w1, address: 10.0.0.2, roles: [worker], ssh: {port: 2222}}
`)
	same := []facts.InventoryHost{{Name: "c1", Address: "10.0.0.1", Roles: []string{"control-plane"}},
		{Name: "w1", Address: "10.0.0.2", Port: 2222, Roles: []string{"worker"}}}
	for _, c := range []struct {
		name   string
		change func(hosts []facts.InventoryHost) []facts.InventoryHost
		want   string
	}{
		{"the same", func(h []facts.InventoryHost) []facts.InventoryHost { return h }, ""},
		{"another address", func(h []facts.InventoryHost) []facts.InventoryHost { h[0].Address = "10.9.0.1"; return h },
			"c1 is at 10.0.0.1 in the file but was last reached at 10.9.0.1"},
		{"another port", func(h []facts.InventoryHost) []facts.InventoryHost { h[1].Port = 0; return h },
			"w1 is at 10.0.0.2, port 2222 in the file but was last reached at 10.0.0.2"},
		{"another role", func(h []facts.InventoryHost) []facts.InventoryHost {
			h[1].Roles = []string{"etcd"}
			return h
		}, "w1 has the roles worker in the file but previously had etcd"},
		{"not joined", func(h []facts.InventoryHost) []facts.InventoryHost { return h[:1] },
			"w1 is in the file but has never been reached"},
		{"still there", func(h []facts.InventoryHost) []facts.InventoryHost {
			return append(h, facts.InventoryHost{Name: "old", Address: "10.0.0.9"})
		},
			"old is not in the file but has not been removed from the cluster yet; it was last reached at 10.0.0.9"},
		{"left", func(h []facts.InventoryHost) []facts.InventoryHost {
			return append(h, facts.InventoryHost{Name: "old", Address: "10.0.0.9", Left: true})
		},
			"old, last at 10.0.0.9, was removed from the cluster but not reset"},
	} {
		if got := strings.Join(Differences(spec, facts.Inventory{Hosts: c.change(slices.Clone(same))}),
			"\n"); got != c.want {
			t.Errorf("%s: Differences() = %q; want %q", c.name, got, c.want)
		}
	}
}

func TestNamedFiles(t *testing.T) {
	spec := parsed(t, `ssh: {key: keys/id}
hosts:
- {name: c1, address: 10.0.0.1, roles: [control-plane]}
- {name: w1, address: 10.0.0.2, roles: [worker]}
registries:
- host: registry.example.com
  ca: ca.pem
  credentials: {username: puller, passwordFile: password}
files:
- {source: motd, path: /etc/motd}
- {source: gpu, path: /etc/gpu, roles: [worker]}
audit: {policy: audit.yaml}
addons: {coreDNS: {corefile: Corefile}}
manifests: [{name: web, path: web}]
charts: [{name: db, chart: "oci://registry.example.com/db", version: 1.0.0, valuesFiles: [db.yaml]}]
`)
	var got []string
	for _, n := range namedfiles.All(spec) {
		got = append(got, n.Field+" "+n.Path+": "+n.Lost)
	}

	want := []string{
		"ssh.key keys/id: the private key for logging in to c1: put your key there. If you change the path, " +
			"plan shows the change and apply stores it",
		"registries[0].ca ca.pem: all hosts have a copy at " +
			"/etc/containerd/certs.d/registry.example.com/authorities.pem",
		"registries[0].credentials.passwordFile password: the password of puller at registry.example.com",
		"files[0].source motd: all hosts have a copy at /etc/motd",
		"files[1].source gpu: hosts with the role worker have a copy at /etc/gpu",
		"audit.policy audit.yaml: control planes have a copy at /etc/kubernetes/audit-policy.yaml",
		"addons.coreDNS.corefile Corefile: the ConfigMap kube-system/coredns has a copy",
		"manifests[0].path web: the manifest web stays unchanged until you put its files back",
		`charts[0].valuesFiles[0] db.yaml: "helm get values db --namespace default" prints the merged values`,
	}

	if !slices.Equal(got, want) {
		t.Errorf("namedfiles.All() lists\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if more := namedfiles.All(parsed(t, "hosts: [{name: c1, address: 10.0.0.1, roles: [control-plane]}]\n")); len(
		more) > 0 {
		t.Errorf("a cluster file without file references names %v", more)
	}
}

func TestWhoRemembersNoClusterFile(t *testing.T) {
	member := clustertest.HostInCluster("c1", "x")
	plane := member
	plane.Inventory = &facts.Inventory{Hosts: []facts.InventoryHost{{Name: "c1", Address: "10.0.0.1",
		Roles: []string{"control-plane"}}}}
	for _, c := range []struct {
		host    facts.Host
		content string
		want    string
	}{
		{plane, "x", ""},
		{facts.Host{}, "", "c1 does not belong to a Kubewright cluster"},
		{member, "", "c1 belongs to cluster called x but is not a control plane"},
		{plane, "",
			"Name another control plane, or write the file again with these hosts: c1 at 10.0.0.1 (control-plane)"},
	} {
		err := checkStoredFile("c1", c.host, []byte(c.content), false)
		if (c.want == "" && err != nil) || (c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want))) {
			t.Errorf("want %q: %v", c.want, err)
		}
	}
}

// fillStrings sets every string field below v to its own path, and returns the paths.
func fillStrings(v reflect.Value, path string) (paths []string) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(path)
		return []string{path}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return fillStrings(v.Elem(), path)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		return fillStrings(v.Index(0), path)
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() {
				paths = append(paths, fillStrings(v.Field(i), path+"."+field.Name)...)
			}
		}
	}
	return paths
}

func TestNamedFilesCoverAllPasswordsAndCertificates(t *testing.T) {
	var spec v1alpha1.Cluster
	namesFile := regexp.MustCompile(`(Files?|\.CA|\.Certificate|Authorities\.\w+\.Key)$`)
	fields := lists.Filter(fillStrings(reflect.ValueOf(&spec).Elem(), ""), namesFile.MatchString)
	if len(fields) == 0 {
		t.Fatalf("no field of the cluster file matches %s", namesFile)
	}
	for _, field := range fields {
		if !slices.ContainsFunc(namedfiles.All(&spec), func(f namedfiles.File) bool { return f.Path == field }) {
			t.Errorf("namedfiles.All omits %s", field)
		}
	}
}
