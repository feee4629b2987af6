package v1alpha1

import (
	"strings"
	"testing"
)

func TestRejectedEndpointHidesItsPassword(t *testing.T) {
	for _, endpoint := range []string{
		"https://etcd:leopard@etcd1.example.com:2379",
		"https://etcd:leopard?1@etcd1.example.com:2379",
		"https://etcd1.example.com:2379?user=a@leopard",
	} {
		file := "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: a\n" +
			"hosts: [{name: m1, address: 192.0.2.1, roles: [control-plane]}]\n" +
			`etcd: {external: {ca: a, certificate: b, key: c, endpoints: ["` + endpoint + `"]}}`
		_, err := Parse("cluster.yaml", []byte(file))
		if err == nil || !strings.Contains(err.Error(), "endpoints[0]") || strings.Contains(err.Error(), "leopard") {
			t.Errorf("with the endpoint %s, the error is %v; want one about it without the password", endpoint, err)
		}
	}
}
