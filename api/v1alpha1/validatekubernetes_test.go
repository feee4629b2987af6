package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func TestValuesThatHostsCannotUseAreRejected(t *testing.T) {
	const dns, args = "addons: {coreDNS: {serviceAddress: ", "kubelet: {extraArgs: {"
	const vip = "endpoint: {kind: keepalived, address: 10.0.0.10, keepalived: {"
	for text, want := range map[string]string{
		dns + "10.96.0.2}}":     "<nil>",
		dns + "10.96.0.1}}":     "cannot be assigned",
		dns + "10.96.255.255}}": "cannot be assigned",
		dns + "10.97.0.2}}":     "an address in 10.96.0.0/16",
		dns + "kube-dns}}":      "cannot be assigned",
		args + "v: 2, eviction-soft: memory.available<1Gi}}": "<nil>",
		args + "root-dir: /data}}":                           "kubelet.rootDir instead",
		args + "root_dir: /data}}":                           "is invalid",
		args + "v: 2 --root-dir=/data}}":                     "without spaces",
		args + "cpu-manager-policy: static}}":                "kubelet.config instead",
		"pools: [{name: a, " + args + "port: 1}}}]":          "pools[0].kubelet.extraArgs.port",
		vip + "interface: bond0.10, interval: 1s}}":          "<nil>",
		vip + "interface: eth0 label x}}":                    "the name of a network interface",
		"endpoint: {keepalived: {interface: eth0}}":          "has no virtual IP",
	} {
		if _, err := Parse("cluster.yaml", []byte(small+text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v; want %s", text, err, want)
		}
	}
}
