package stepname

import "testing"

func TestDisplayName(t *testing.T) {
	for _, c := range []struct{ step, want string }{
		{"etcd member cp4 comes", "add etcd member cp4"},
		{"etcd-events member cp4 comes", "add etcd-events member cp4"},
		{"etcd member cp4 votes", "promote etcd member cp4"},
		{"etcd member cp4 moves", "update etcd peer URL of cp4"},
		{"etcd member cp4 leaves", "remove etcd member cp4"},
		{"etcd formed", "record etcd bootstrap"},
		{"etcd ends", "stop etcd"},
		{"etcd-events ends", "stop etcd-events"},
		{"etcd alone", "restart etcd as sole member"},
		{"etcd settles", "restart etcd normally"},
		{"etcd defragmented", "defragment etcd"},
		{"etcd alarm", "clear etcd alarm"},
		{"etcd restored", "restore etcd data"},
		{"etcd leaves", "release etcd data"},
		{"control plane ends", "stop control plane"},
		{"control plane leaves", "stop control plane"},
		{"control plane restarts", "restart control plane"},
		{"node w1 leaves", "delete node w1"},
		{"node w1 is no more", "delete node w1"},
		{"authorities", "CA certificates"},
		{"no CA keys", "remove CA keys"},
		{"keys in the API", "rotate keys in API objects"},
		{"tokens of Pods", "service account tokens"},
		{"joining", "node join configuration"},
		{"approver", "CSR approver"},
		{"kubernetes programs", "Kubernetes binaries"},
		{"Pods under the new runtime", "verify new runtime"},
		{"default mode of kube-proxy", "kube-proxy default mode"},
		{"Calico removed", "remove Calico"},
		{"healthy cluster file", "last healthy cluster file"},
		{"restore begins", "record restore start"},
		{"status of workloads", "reset workload status"},
		{"no longer wanted", "cleanup"},
		{"drop-ins no longer wanted", "drop-in cleanup"},
		{"connecting, looking and planning", "connecting and planning"},
		{"looking and planning again", "planning the next round"},
		{"looking whether anything is left", "checking the result"},
		{"ending", "finishing"},

		// Other names are unchanged, even if they contain a word that is mapped above.
		{"", ""},
		{"etcd", "etcd"},
		{"etcd-events", "etcd-events"},
		{"control plane", "control plane"},
		{"node w1", "node w1"},
		{"drain w1", "drain w1"},
		{"node leaves", "node leaves"},
		{"drain joining", "drain joining"},
		{"etcd member votes", "etcd member votes"},
	} {
		if got := Display(c.step); got != c.want {
			t.Errorf("Display(%q) = %q, want %q", c.step, got, c.want)
		}
	}
}
