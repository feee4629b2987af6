package loadbalancer

import (
	"strings"
	"testing"
)

func TestExternalLoadBalancersListenOnIPv6(t *testing.T) {
	for _, file := range []string{bothFamilies + "endpoint: {kind: external, address: lb.example.com}\n",
		hosts + "endpoint: {kind: external, address: \"fd00::10\"}\n"} {
		c := load(t, file)
		for config, want := range map[string]string{ExternalHAProxy(c): "\n    bind [::]:6443 v4v6\n",
			ExternalNginx(c): " listen 6443; listen [::]:6443;\n"} {
			if !strings.Contains(config, want) {
				t.Errorf("%q is missing in:\n%s", want, config)
			}
		}
	}
}
