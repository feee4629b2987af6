package kubeproxy

import (
	"testing"

	kubeproxy "k8s.io/kube-proxy/config/v1alpha1"
	"sigs.k8s.io/yaml"
)

// The generated configuration passes strict decoding into the upstream type.
func TestKubeProxyReadsItsConfiguration(t *testing.T) {
	content, err := configuration(input(t, "kubeProxy: {config: {clientConnection: {qps: 20.5}, nodePortAddresses: "+
		"[primary]}}\n", container))
	if err != nil {
		t.Fatal(err)
	}
	var c kubeproxy.KubeProxyConfiguration
	if err := yaml.UnmarshalStrict([]byte(content), &c); err != nil {
		t.Fatalf("kube-proxy would reject its configuration: %v\n%s", err, content)
	}
	if c.ClientConnection.QPS != 20.5 || c.Mode != "nftables" || len(c.NodePortAddresses) != 1 {
		t.Errorf("decoded configuration: %+v", c)
	}
}
