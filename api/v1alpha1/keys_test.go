package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func TestGenerations(t *testing.T) {
	const begin = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: x\n" +
		"hosts: [{name: a, address: 10.0.0.1, roles: [control-plane]}]\ncertificates: "
	for certificates, says := range map[string]string{
		"{authorities: {kubernetes: {generation: 3, distrust: 2, forget: 1}}}": "<nil>",
		"{authorities: {etcd: {generation: -1}}}":                              "etcd.generation",
		"{authorities: {frontProxy: {forget: 1}}}":                             "an earlier generation",
		"{authorities: {kubelet: {key: a.key}}}":                               "a key is set without a certificate",
		"{serviceAccounts: {generation: 2, distrust: 2}}":                      "an earlier generation",
	} {
		if _, err := Parse("cluster.yaml", []byte(begin+certificates)); !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("%s: %v; want %s", certificates, err, says)
		}
	}
}
