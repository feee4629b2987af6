package v1alpha1

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// pooledFile returns a cluster file with top on line 7, and the fields of the worker's pool on line 8.
func pooledFile(top, pool string) []byte {
	return []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
hosts:
- {name: cp, address: 192.0.2.1, roles: [control-plane]}
- {name: w, address: 192.0.2.2, roles: [worker], pool: a, labels: {x: host}, taints: [{key: x, effect: NoSchedule}]}
` + top + "\npools: [{name: a, " + pool + "}]\n")
}

func TestPoolsAreMergedOverTheCluster(t *testing.T) {
	settings := func(top, pool string, host int) []any {
		c, err := Parse("f", pooledFile(top, pool))
		if err != nil {
			t.Fatal(err)
		}
		h := c.Hosts[host]
		return []any{c.KubeletOf(h), c.RuntimeOf(h), c.PreparationOf(h)}
	}

	for _, c := range []struct{ section, top, pool, want string }{
		{"kubelet", "maxPods: 50", "", "maxPods: 50"},
		{"kubelet", "kubeReserved: {cpu: 1, pid: 9}", "kubeReserved: {cpu: 2}", "kubeReserved: {cpu: 2, pid: 9}"},
		{"kubelet", "enforceNodeAllocatable: [pods]", "enforceNodeAllocatable: []", "enforceNodeAllocatable: []"},
		{"kubelet", "config: {logging: {format: json}}", "config: {logging: {verbosity: 2}, providerID: 12}",
			"config: {logging: {format: json, verbosity: 2}, providerID: 12}"},
		{"kubelet", "config: {maxPods: 110}", "maxPods: 50", "maxPods: 50, config: {}"},
		{"runtime", "root: /data/c", "name: containerd", "root: /data/c"},
		{"runtime", "root: /data/c", "name: cri-o", "name: cri-o"},
		{"runtime", "name: docker, docker: {external: true}", "docker: {external: false}", "name: docker"},
		{"runtime", "proxy: {url: 'http://a:1', credentials: {username: u, passwordEnv: P}}",
			"proxy: {url: 'http://b:1'}", "proxy: {url: 'http://b:1'}"},
		{"runtime", "handlers: [{name: a, binary: /a}, {name: b, binary: /b}]", "handlers: [{name: a, shim: a.v1}]",
			"handlers: [{name: a, shim: a.v1}, {name: b, binary: /b}]"},
		{"hostPreparation", "swap: true, packages: [fio, tar]", "swap: false, packages: [zstd, tar]",
			"packages: [zstd, tar, fio]"},
		{"hostPreparation", "packageManagers: {apt: {source: 'http://a', key: k, packages: [fio]}}",
			"packageManagers: {apt: {source: host}}", "packageManagers: {apt: {source: host, packages: [fio]}}"},
	} {
		in := func(fields string) string { return c.section + ": {" + fields + "}" }
		for host, plain := range []string{c.top, c.want} {
			got := settings(in(c.top), in(c.pool), host)
			want := settings(in(plain), "", 0)
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s over %s: host %d has\n%+v, want\n%+v", c.pool, c.top, host, got, want)
			}
		}
	}
}

func TestHostLabelsAndTaintsWinOverThePool(t *testing.T) {
	c, err := Parse("f", pooledFile("", "labels: {x: pool, z: pool}, "+
		"taints: [{key: x, value: pool, effect: NoSchedule}, {key: x, value: pool, effect: NoExecute}]"))
	if err != nil {
		t.Fatal(err)
	}
	const want = "map[] map[x:host z:pool] [{x  NoSchedule} {x pool NoExecute}]"
	if got := fmt.Sprint(c.Hosts[0].Labels, c.Hosts[1].Labels, c.Hosts[1].Taints); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestMistakesInPoolsAreReportedOnceAtTheirLine(t *testing.T) {
	for _, c := range []struct{ top, pool, want string }{
		{"- {name: x, address: 192.0.2.3, roles: [worker], pool: b}", "", "7 hosts[2].pool"},
		{"", "}, {name: a", "8 pools[1].name"},
		{"", strings.Repeat("}, {name: a", maxPools), "8 pools"},
		{"", "labels: {a: '-'}", "8 pools[0].labels.a"},
		{"", "files: [{source: a}]", "8 pools[0].files[0].path"},
		{"", "kubelet: {maxPods: 0}", "8 pools[0].kubelet.maxPods"},
		{"", "kubelet: {maxPods: many}", "8 pools[0].kubelet.maxPods"},
		{"", "kubelet: {maxPods: 300}", "8 pools[0].kubelet.maxPods"},
		{"network: {nodeMask: 99}", "kubelet: {maxPods: 30}", "7 network.nodeMask"},
		{"", "kubelet: {config: {podsPerCore: x}}", "8 pools[0].kubelet.config.podsPerCore"},
		{"", "kubelet: {clusterDNS: [10.96.0.53]}", "8 pools[0].kubelet.clusterDNS"},
		{"", "kubelet: {rootDir: /data}", "8 pools[0].kubelet.rootDir"},
		{"", "kubelet: {rootDir: /data/a b}", "8 pools[0].kubelet.rootDir"},
		{"runtime: {root: /data/c}", "kubelet: {rootDir: /data/c/k}", "8 pools[0].kubelet.rootDir"},
		{"", "runtime: {root: /var/lib/etcd/c}", "8 pools[0].runtime.root"},
		{"", "runtime: {handlers: [{name: runc, binary: /a}]}", "8 pools[0].runtime.handlers[0].name"},
		{"", "runtime: {handlers: [{name: a}]}", "8 pools[0].runtime.handlers[0].binary"},
		{"runtime: {handlers: [{name: a, binary: /a}]}", "runtime: {name: docker}", "6 hosts[1].runtime"},
		{"", "hostPreparation: {shareBundle: false}", "8 pools[0].hostPreparation.shareBundle"},
		{"", "hostPreparation: {selinux: enforcing}", "8 pools[0].hostPreparation.selinux"},
		{"hostPreparation: {packages: [A]}", "hostPreparation: {packages: [fio]}", "7 hostPreparation.packages[0]"},
		{"hostPreparation: {ulimits: {softOpenFiles: 9000}}", "hostPreparation: {openFiles: 2000}",
			"8 pools[0].hostPreparation.ulimits.softOpenFiles"},
	} {
		_, err := Parse("f", pooledFile(c.top, c.pool))
		invalid, _ := errors.AsType[InvalidError](err)
		if p := invalid.Problems; len(p) != 1 || fmt.Sprint(p[0].Line, " ", p[0].Field) != c.want {
			t.Errorf("%s with %.80s: got %v, want one error at %s", c.top, c.pool, err, c.want)
		}
	}
}
