package cli

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestSize(t *testing.T) {
	out, err := runCLI("size", "--nodes", "200", "--worker", "cpu=32,memory=64Gi,disk=100Gi", "--kube-reserved",
		"cpu=1,memory=2Gi,disk=1Gi",
		"--system-reserved", "cpu=1,memory=1Gi,disk=1Gi", "--eviction", "memory=500Mi,disk=10%")
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{"200 nodes, with at most 110 Pods each", "3, each with 8 CPUs and 32 GB",
		"4500 concurrent write IOPS", "are from https://etcd.io/", "30 CPUs, 61964Mi of memory, 88Gi of disk"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output\n%s\nlacks %q", out, want)
		}
	}

	out, err = runCLI("size", "--nodes", "5000", "--pods", "30", "-o", "json")
	var s struct {
		EtcdHosts, NodeMask int
		PodRange            string
	}
	if err != nil || json.Unmarshal([]byte(out), &s) != nil || s.EtcdHosts != 5 || s.NodeMask != 26 ||
		s.PodRange != "10.240.0.0/12" {
		t.Errorf("as JSON: %s, %v", out, err)
	}

	for _, args := range [][]string{
		{"size"}, {"size", "--nodes", "0"}, {"size", "--nodes", "6000"}, {"size", "--nodes", "5", "--worker", "cpu=2"},
		{"size", "--nodes", "5", "--worker", "cpu=two,memory=1Gi,disk=1Gi"},
		{"size", "--nodes", "5", "--worker", "cpu=2,memory=1Gi,disk=1Gi", "--kube-reserved", "memory=2Gi"},
		{"size", "--nodes", "5", "--worker", "gpu=2,memory=1Gi,disk=1Gi"},
		{"size", "--nodes", "5", "--worker", "cpu=2,memory=1Gi,disk=1Gi", "--eviction", "disk=200%"},
		{"size", "--nodes", "5", "-o", "xml"},
		{"size", "--nodes", "5", "--kube-reserved", "cpu=lots"}, {"size", "--nodes", "5", "--eviction", "memory=lots"},
		{"size", "--nodes", "5", "--eviction", "cpu=1"},
	} {
		if out, err := runCLI(args...); err == nil || exitCode(err) != exitUsage {
			t.Errorf("%q: %s%v, exit code %d", args, out, err, exitCode(err))
		}
	}
}

// The whole output of "kubewright size" is a valid cluster file with the requested number of nodes.
func TestSizeIsAFile(t *testing.T) {
	for _, test := range []struct {
		args                    string
		planes, members, worker int
	}{
		{"--nodes 1", 1, 1, 1}, {"--nodes 2", 1, 1, 1}, {"--nodes 3", 3, 3, 3}, {"--nodes 4", 3, 3, 1},
		{"--nodes 200 --pods 200", 3, 3, 197}, {"--nodes 5000 --pods 60", 3, 5, 4997}, {"--nodes 5000 --pods 254", 3, 5,
			4997},
	} {
		out, err := runCLI(append([]string{"size"}, strings.Fields(test.args)...)...)
		c, invalid := v1alpha1.Parse("cluster.yaml", []byte(out))
		if err != nil || invalid != nil {
			t.Errorf("size %s returned %v, and parsing its output %v; want a valid file, got\n%s", test.args, err,
				invalid, out)
			continue
		}

		roles := map[v1alpha1.Role]int{}
		for _, h := range c.Hosts {
			if !strings.HasPrefix(h.Address, "192.0.2.") && !strings.HasPrefix(h.Address, "198.51.100.") &&
				!strings.HasSuffix(h.Address, ".example") {
				t.Fatalf("%s: %s is not a documentation address", test.args, h.Address)
			}
			for _, r := range h.Roles {
				roles[r]++
			}
		}

		if members := cmp.Or(roles[v1alpha1.Etcd],
			roles[v1alpha1.ControlPlane]); roles[v1alpha1.ControlPlane] != test.planes || members != test.members ||
			roles[v1alpha1.Worker] != test.worker {
			t.Errorf("%s: the file has %v", test.args, roles)
		}
	}

	out, err := runCLI("size", "--nodes", "20", "--kube-reserved", "cpu=1,memory=2Gi", "--system-reserved", "disk=1Gi",
		"--eviction", "memory=500Mi,disk=10%")
	if want := `kubelet: {evictionHard: {memory.available: 500Mi, nodefs.available: 10%}, kubeReserved: {cpu: "1", memory: 2Gi}, maxPods: 110, systemReserved: {ephemeral-storage: 1Gi}}`; err != nil || !strings.Contains(out, want) {
		t.Errorf("the reservations are missing from the file: %v\n%s", err, out)
	}
	if _, err := runCLI("size"); err == nil || !strings.Contains(err.Error(), "--nodes") {
		t.Errorf("without a number of nodes: %v", err)
	}
}
