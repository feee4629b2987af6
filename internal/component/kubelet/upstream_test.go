package kubelet

import (
	"testing"

	kubelet "k8s.io/kubelet/config/v1beta1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// The generated configuration, including the user's fields, passes strict decoding into the upstream type, both for
// plain hosts and for hosts that need extra settings.
func TestKubeletsReadTheirConfiguration(t *testing.T) {
	model := load(t, hosts, "hostPreparation: {swap: true}\nkubelet: {systemReserved: {memory: 1Gi}, evictionHard: "+
		"{memory.available: 1Gi}, config: {maxOpenFiles: 1e6, podPidsLimit: 4096.0, logging: {flushFrequency: 5}}}\n")
	for _, f := range []facts.Host{{}, {Cgroup: 1, Resolver: true}} {
		content, err := configuration(input(model, "a", nil), model.Hosts[0], f)
		if err != nil {
			t.Fatal(err)
		}
		var c kubelet.KubeletConfiguration
		if err := yaml.UnmarshalStrict([]byte(content), &c); err != nil {
			t.Fatalf("the kubelet would reject its configuration: %v\n%s", err, content)
		}
		if c.MaxOpenFiles != 1_000_000 || c.PodPidsLimit == nil || *c.PodPidsLimit != 4096 || c.MaxPods != 110 ||
			c.SystemReserved["memory"] != "1Gi" {
			t.Errorf("decoded configuration: %+v", c)
		}
	}
}
